// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.row;

import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Collects the fields of a row in order. Each method adds exactly one field, so a field's position
/// never depends on the row's content.
public final class FieldWriter {
  final List<@Nullable String> fields = new ArrayList<>();

  FieldWriter() {}

  /// Any text, including tabs and line breaks.
  public FieldWriter text(@Nullable String value) {
    fields.add(value);
    return this;
  }

  public FieldWriter id(@Nullable UUID value) {
    return text(value == null ? null : value.toString());
  }

  public FieldWriter number(@Nullable Long value) {
    return text(value == null ? null : value.toString());
  }

  public FieldWriter number(long value) {
    return text(Long.toString(value));
  }

  public FieldWriter flag(boolean value) {
    return text(Boolean.toString(value));
  }

  /// Stores the constant's name, which therefore must not change.
  public FieldWriter constant(Enum<?> value) {
    return text(value.name());
  }

  /// A list in one field: each element as its length, a colon and its text.
  public FieldWriter texts(Collection<String> values) {
    StringBuilder joined = new StringBuilder();
    values.forEach(value -> joined.append(value.length()).append(':').append(value));
    return text(joined.toString());
  }
}
