// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.journal;

import io.varve.engine.internal.store.pool.MalformedValueException;
import java.net.URLDecoder;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/// The arguments of an intent, as the journal stores them: one `key=value` per line, with
/// percent-encoded values.
public final class Args {
  /// Kept encoded, because most values are passed on without being read.
  private final Map<String, String> values = new LinkedHashMap<>();

  public static Args decode(String text) {
    Args args = new Args();
    for (String line : text.split("\n")) {
      int equals = line.indexOf('=');
      if (equals > 0) {
        args.values.put(line.substring(0, equals), line.substring(equals + 1));
      }
    }
    return args;
  }

  public String encode() {
    StringBuilder text = new StringBuilder();
    values.forEach((key, value) -> text.append(key).append('=').append(value).append('\n'));
    return text.toString();
  }

  /// Adds a value; null adds nothing.
  public Args with(String key, @Nullable Object value) {
    if (value != null) {
      values.put(key, URLEncoder.encode(value.toString(), StandardCharsets.UTF_8));
    }
    return this;
  }

  /// Adds a list of values that contain no spaces.
  public Args withList(String key, List<?> list) {
    return with(key, String.join(" ", list.stream().map(Object::toString).toList()));
  }

  public List<String> keys() {
    return List.copyOf(values.keySet());
  }

  public String text(String key) {
    String value = textOrNull(key);
    if (value == null) {
      throw new MalformedValueException("the journal names no " + key + ": " + values, null);
    }
    return value;
  }

  public @Nullable String textOrNull(String key) {
    String value = values.get(key);
    return value == null
        ? null
        : parse(key, () -> URLDecoder.decode(value, StandardCharsets.UTF_8));
  }

  /// Returns true if both have this key, with the same value.
  boolean hasSame(String key, Args other) {
    return values.containsKey(key) && values.get(key).equals(other.values.get(key));
  }

  public UUID id(String key) {
    String value = text(key);
    return parse(key, () -> UUID.fromString(value));
  }

  public @Nullable UUID idOrNull(String key) {
    return values.containsKey(key) ? id(key) : null;
  }

  public List<UUID> ids(String key) {
    return list(key).stream().map(each -> parse(key, () -> UUID.fromString(each))).toList();
  }

  public long number(String key) {
    String value = text(key);
    return parse(key, () -> Long.parseLong(value));
  }

  public boolean flag(String key) {
    return Boolean.parseBoolean(values.get(key));
  }

  public List<String> list(String key) {
    String value = text(key);
    return value.isEmpty() ? List.of() : List.of(value.split(" "));
  }

  private <T> T parse(String key, Supplier<T> parser) {
    try {
      return parser.get();
    } catch (IllegalArgumentException e) {
      throw new MalformedValueException(
          "the journal has an invalid " + key + ": " + values.get(key), e);
    }
  }
}
