// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.row;

import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Reads the fields that [FieldWriter] wrote, in the same order. A field past the end of the row
/// reads as null, so a later version can append optional fields. A malformed or missing value
/// throws [IllegalArgumentException].
public final class FieldReader {
  private final List<@Nullable String> fields;
  private int position;

  FieldReader(List<@Nullable String> fields) {
    this.fields = fields;
  }

  public @Nullable String textOrNull() {
    position++;
    return position <= fields.size() ? fields.get(position - 1) : null;
  }

  public String text() {
    String value = textOrNull();
    if (value == null) {
      throw new IllegalArgumentException("field " + position + " is missing");
    }
    return value;
  }

  public @Nullable UUID idOrNull() {
    String value = textOrNull();
    return value == null ? null : UUID.fromString(value);
  }

  public UUID id() {
    return UUID.fromString(text());
  }

  public @Nullable Long numberOrNull() {
    String value = textOrNull();
    return value == null ? null : Long.valueOf(value);
  }

  public long number() {
    return Long.parseLong(text());
  }

  public boolean flag() {
    return Boolean.parseBoolean(text());
  }

  public <E extends Enum<E>> E constant(Class<E> type) {
    return Enum.valueOf(type, text());
  }

  public List<String> texts() {
    String joined = text();
    List<String> values = new ArrayList<>();
    int from = 0;
    while (from < joined.length()) {
      int colon = joined.indexOf(':', from);
      int length = colon < 0 ? -1 : Integer.parseInt(joined, from, colon, 10);
      if (length < 0 || length >= joined.length() - colon) {
        throw new IllegalArgumentException("field " + position + " is not a list");
      }
      from = colon + 1 + length;
      values.add(joined.substring(colon + 1, from));
    }
    return List.copyOf(values);
  }
}
