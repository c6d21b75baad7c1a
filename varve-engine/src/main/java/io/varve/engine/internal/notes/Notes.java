// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.notes;

import java.net.URLDecoder;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/// What people and schedules note beside a pool's books, as lines of text:
///
/// ```
/// varve-upkeep 1
/// schedule pool keep=24h%2C7d every=1h
/// snapshot 0b6c...  text=before+the+upgrade
/// ```
///
/// A line is a kind, an id, and values, each percent-encoded, with a blank between them. Lines of
/// kinds that this version does not know stay as they are.
public final class Notes {
  static final String HEADER = "varve-upkeep 1";

  private record Key(String kind, String id) {}

  private final Map<Key, Note> notes = new LinkedHashMap<>();

  /// @throws IllegalArgumentException if the text is none
  static Notes parse(String text) {
    Notes all = new Notes();
    List<String> lines = text.lines().toList();
    if (lines.isEmpty() || !lines.getFirst().strip().equals(HEADER)) {
      throw new IllegalArgumentException("it does not begin with '" + HEADER + "'");
    }
    if (text.indexOf('\0') >= 0) {
      throw new IllegalArgumentException("it contains zero bytes");
    }
    for (String line : lines.subList(1, lines.size())) {
      String[] parts = line.strip().split("\\s+");
      if (parts.length < 2) {
        continue;
      }
      Map<String, String> values = new LinkedHashMap<>();
      for (int i = 2; i < parts.length; i++) {
        int equals = parts[i].indexOf('=');
        values.put(
            equals < 0 ? parts[i] : parts[i].substring(0, equals),
            equals < 0 ? "" : decoded(parts[i].substring(equals + 1)));
      }
      all.put(new Note(parts[0], decoded(parts[1]), values));
    }
    return all;
  }

  String text() {
    StringBuilder text = new StringBuilder(HEADER).append('\n');
    for (Note note : notes.values()) {
      text.append(note.kind()).append(' ').append(encoded(note.id()));
      note.values()
          .forEach((key, value) -> text.append(' ').append(key).append('=').append(encoded(value)));
      text.append('\n');
    }
    return text.toString();
  }

  private static String encoded(String value) {
    return URLEncoder.encode(value, StandardCharsets.UTF_8).replace("%3A", ":").replace("%2C", ",");
  }

  private static String decoded(String value) {
    try {
      return URLDecoder.decode(value, StandardCharsets.UTF_8);
    } catch (IllegalArgumentException _) {
      // Written by hand: it means what it reads.
      return value;
    }
  }

  /// Those of one kind, in the order in which they came.
  public List<Note> all(String kind) {
    return notes.values().stream().filter(note -> note.kind().equals(kind)).toList();
  }

  public Optional<Note> find(String kind, Object id) {
    return Optional.ofNullable(notes.get(new Key(kind, id.toString())));
  }

  /// The note, or one without values.
  public Note get(String kind, Object id) {
    return find(kind, id).orElse(Note.of(kind, id));
  }

  /// Puts a note in the place of the one that has its id.
  public void put(Note note) {
    notes.put(new Key(note.kind(), note.id()), note);
  }

  public boolean remove(String kind, Object id) {
    return notes.remove(new Key(kind, id.toString())) != null;
  }
}
