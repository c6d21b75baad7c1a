// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.row;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/// A feature's row as the log stores it. The log does not interpret the fields, so it preserves
/// kinds and fields that this version does not know.
public final class RawRow {
  private record Decoded(Object decoder, Object value) {}

  private final String kind;
  private final String key;
  private final @Nullable UUID owner;
  private final List<@Nullable String> fields;
  private volatile @Nullable Decoded decoded;

  /// @param key unique among the pool's rows of this kind
  /// @param owner the disk or snapshot whose deletion also deletes this row
  public RawRow(String kind, String key, @Nullable UUID owner, List<@Nullable String> fields) {
    this.kind = kind;
    this.key = key;
    this.owner = owner;
    this.fields = Collections.unmodifiableList(new ArrayList<>(fields));
  }

  public String kind() {
    return kind;
  }

  public String key() {
    return key;
  }

  public @Nullable UUID owner() {
    return owner;
  }

  public List<@Nullable String> fields() {
    return fields;
  }

  /// Decodes the row once. Upkeep lists the rows of a pool for each of its disks.
  @SuppressWarnings("unchecked") // The same decoder has produced the value.
  <R> R decode(Function<FieldReader, R> decoder) {
    Decoded known = decoded;
    if (known == null || !known.decoder.equals(decoder)) {
      known = new Decoded(decoder, decoder.apply(new FieldReader(fields)));
      decoded = known;
    }
    return (R) known.value;
  }

  @Override
  public boolean equals(@Nullable Object other) {
    return other instanceof RawRow row
        && kind.equals(row.kind)
        && key.equals(row.key)
        && Objects.equals(owner, row.owner)
        && fields.equals(row.fields);
  }

  @Override
  public int hashCode() {
    return Objects.hash(kind, key, owner, fields);
  }

  @Override
  public String toString() {
    return kind + " " + key + " " + fields;
  }
}
