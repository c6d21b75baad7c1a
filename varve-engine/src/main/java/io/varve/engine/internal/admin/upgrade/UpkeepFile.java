// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.upgrade;

import io.varve.engine.internal.store.lifecycle.StoredValues;
import java.io.IOException;
import java.net.URLDecoder;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Reads the text format in which earlier releases stored schedules, remarks and replication state.
///
/// ```
/// varve-upkeep 1
/// schedule pool keep=24h,7d every=1h
/// snapshot 0b6c...  text=before+the+upgrade
/// ```
///
/// A line has a kind, an id and values, separated by spaces and percent-encoded.
final class UpkeepFile {
  private static final String HEADER = "varve-upkeep 1";

  record Line(String kind, String id, Map<String, String> values) {
    String text(String key) {
      return values.getOrDefault(key, "");
    }

    boolean flag(String key) {
      return text(key).equals("yes");
    }

    /// Null if the value is absent or invalid.
    @Nullable Instant time(String key) {
      Instant time = StoredValues.instant(values.get(key));
      return time == null || Math.abs(time.getEpochSecond()) > Long.MAX_VALUE / 1000 ? null : time;
    }

    @Nullable UUID uuid(String key) {
      return StoredValues.uuid(values.get(key));
    }
  }

  private UpkeepFile() {}

  /// The lines in order.
  ///
  /// @throws IllegalArgumentException if the file has another format
  static List<Line> read(Path file) throws IOException {
    try {
      return parse(Files.readString(file));
    } catch (CharacterCodingException e) {
      throw new IllegalArgumentException("it is not UTF-8", e);
    }
  }

  private static List<Line> parse(String text) {
    List<String> lines = text.lines().toList();
    if (lines.isEmpty() || !lines.getFirst().strip().equals(HEADER)) {
      throw new IllegalArgumentException("it does not begin with '" + HEADER + "'");
    }
    if (text.indexOf('\0') >= 0) {
      throw new IllegalArgumentException("it contains zero bytes");
    }

    List<Line> parsed = new ArrayList<>();
    for (String line : lines.subList(1, lines.size())) {
      String[] words = line.strip().split("\\s+", -1);
      Map<String, String> values = new LinkedHashMap<>();
      for (int i = 2; i < words.length; i++) {
        int equals = words[i].indexOf('=');
        if (equals > 0) {
          values.put(words[i].substring(0, equals), decoded(words[i].substring(equals + 1)));
        }
      }
      if (words.length >= 2) {
        parsed.add(new Line(words[0], decoded(words[1]), values));
      }
    }
    return parsed;
  }

  private static String decoded(String value) {
    try {
      return URLDecoder.decode(value, StandardCharsets.UTF_8);
    } catch (IllegalArgumentException _) {
      // A value that was edited by hand is taken literally.
      return value;
    }
  }
}
