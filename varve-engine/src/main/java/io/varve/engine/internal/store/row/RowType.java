// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.row;

import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import io.varve.engine.catalog.CatalogTx;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.function.BiConsumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/// A kind of row that a feature stores in a pool's metadata log.
///
/// ```java
/// record Label(UUID disk, String text) {
///   static final RowType<Label> ROWS =
///       RowType.<Label>of("label", Label::disk,
///               (row, out) -> out.id(row.disk()).text(row.text()),
///               in -> new Label(in.id(), in.text()))
///           .ownedBy(Label::disk);
/// }
///
/// context.write(tx -> Label.ROWS.in(tx, pool).put(label));
/// ```
///
/// The kind and the order of the fields are part of the pool format. Add new fields at the end.
/// Decoded rows are shared, and must be immutable.
public final class RowType<R> {
  private static final Set<String> BUILT_IN =
      Set.of(
          "pool", "member", "layer", "disk", "snapshot", "hold", "deleted", "intent", "job", "io");

  private final String kind;
  private final Function<R, Object> key;
  private final BiConsumer<R, FieldWriter> encoder;
  private final Function<FieldReader, R> decoder;
  private final Function<R, @Nullable UUID> owner;

  private RowType(
      String kind,
      Function<R, Object> key,
      BiConsumer<R, FieldWriter> encoder,
      Function<FieldReader, R> decoder,
      Function<R, @Nullable UUID> owner) {
    this.kind = kind;
    this.key = key;
    this.encoder = encoder;
    this.decoder = decoder;
    this.owner = owner;
  }

  /// @param kind lower-case words joined by hyphens
  /// @param key identifies a row within its pool; stored as its `toString()`
  public static <R> RowType<R> of(
      String kind,
      Function<R, Object> key,
      BiConsumer<R, FieldWriter> encoder,
      Function<FieldReader, R> decoder) {
    if (!isValidKind(kind) || BUILT_IN.contains(kind)) {
      throw new IllegalArgumentException("not available as a row kind: " + kind);
    }
    return new RowType<>(kind, key, encoder, decoder, _ -> null);
  }

  /// True for a lower-case letter followed by lower-case letters, digits and hyphens.
  public static boolean isValidKind(String kind) {
    for (int i = 0; i < kind.length(); i++) {
      char c = kind.charAt(i);
      if (!(c >= 'a' && c <= 'z') && !(i > 0 && (c == '-' || (c >= '0' && c <= '9')))) {
        return false;
      }
    }
    return !kind.isEmpty();
  }

  /// Ties each row to a disk or snapshot of its pool. The transaction that deletes the owner also
  /// deletes the row. An owner keeps its rows for as long as it can be undeleted.
  public RowType<R> ownedBy(Function<R, @Nullable UUID> diskOrSnapshot) {
    return new RowType<>(kind, key, encoder, decoder, diskOrSnapshot);
  }

  /// The rows of this type in one pool.
  ///
  /// @param tx a transaction of the engine's `Context`
  public RowTable<R> in(CatalogTx tx, UUID pool) {
    if (!(tx instanceof RawRows rows)) {
      throw new IllegalArgumentException("not a transaction of the engine: " + tx);
    }
    return new RowTable<>(this, rows, pool);
  }

  String kind() {
    return kind;
  }

  String keyOf(R row) {
    return key.apply(row).toString();
  }

  /// @param previous the stored row, whose unknown trailing fields are kept
  RawRow encode(R row, @Nullable RawRow previous) {
    FieldWriter out = new FieldWriter();
    encoder.accept(row, out);
    List<@Nullable String> fields = out.fields;
    if (previous != null && previous.fields().size() > fields.size()) {
      fields.addAll(previous.fields().subList(fields.size(), previous.fields().size()));
    }
    return new RawRow(kind, keyOf(row), owner.apply(row), fields);
  }

  R decode(RawRow row) {
    try {
      return row.decode(decoder);
    } catch (IllegalArgumentException e) {
      throw new DamagedException(
          ProblemCode.CATALOG,
          "the metadata log contains a %s row '%s' that this version cannot read: %s"
              .formatted(kind, row.key(), e.getMessage()),
          "Use the version of Varve that wrote it.",
          e);
    }
  }
}
