// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.journal;

import io.varve.engine.CancelledException;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.row.RowTable;
import io.varve.engine.internal.store.row.RowType;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.TimeUnit;

/// The size and modification time that each frozen layer had when it was last compared with its
/// checksums. A file that differs from its stamp is verified again; a stamp decides nothing else.
///
/// Varve renews the stamps after its own changes, so that a hold or a merge does not make the next
/// upkeep read a large base. A renewal that is missed, as after a crash, costs one verification.
public record FileStamps(Context context, PoolDirectory poolDir) {
  private static final RowType<Stamp> ROWS =
      RowType.of(
          "file-stamp",
          Stamp::layer,
          (row, out) -> out.id(row.layer).number(row.size).number(row.modifiedNanos),
          in -> new Stamp(in.id(), in.number(), in.number()));

  /// @param size -1 if the file is missing
  public record Stamp(UUID layer, long size, long modifiedNanos) {}

  /// The stamp that a layer's file has now. Take it before reading the file.
  public Stamp actual(UUID layer) throws IOException {
    try {
      BasicFileAttributes file =
          Files.readAttributes(
              poolDir.file(PoolDirectory.fileName(layer)), BasicFileAttributes.class);
      return new Stamp(layer, file.size(), file.lastModifiedTime().to(TimeUnit.NANOSECONDS));
    } catch (NoSuchFileException _) {
      return new Stamp(layer, -1, 0);
    }
  }

  public Optional<Stamp> recorded(UUID layer) {
    return context.read(tx -> ROWS.in(tx, poolDir.row().id()).get(layer));
  }

  /// The stamps of those layers that have one, read in one transaction.
  public Map<UUID, Stamp> recorded(Collection<UUID> layers) {
    Map<UUID, Stamp> stamps = new HashMap<>();
    context.read(tx -> {
      RowTable<Stamp> rows = ROWS.in(tx, poolDir.row().id());
      layers.forEach(layer -> rows.get(layer).ifPresent(stamp -> stamps.put(layer, stamp)));
      return true;
    });
    return stamps;
  }

  public void put(CatalogTx tx, Stamp stamp) {
    ROWS.in(tx, poolDir.row().id()).put(stamp);
  }

  /// Has a layer verified again, although its file is unchanged.
  public void outdate(CatalogTx tx, UUID layer) {
    ROWS.in(tx, poolDir.row().id())
        .get(layer)
        .ifPresent(old -> put(tx, new Stamp(layer, old.size, 0)));
  }

  public void delete(CatalogTx tx, UUID layer) {
    ROWS.in(tx, poolDir.row().id()).delete(layer);
  }

  /// Begins a change that keeps the content of layers. Checks their stamps first, because renewing
  /// them afterwards would hide an earlier change by another program.
  public Change before(Collection<UUID> layers) throws IOException {
    return new Change(current(layers), new SnapshotWatches(context, poolDir).check(layers));
  }

  private List<UUID> current(Collection<UUID> layers) throws IOException {
    List<UUID> current = new ArrayList<>();
    for (Stamp stamp : recorded(layers).values()) {
      if (stamp.equals(actual(stamp.layer))) {
        current.add(stamp.layer);
      }
    }
    return current;
  }

  /// Like [#before], for layers that exchange data: one outdated stamp outdates them all.
  ///
  /// @param covered those of the layers that have checksums; the merge may add the others'
  public Change beforeMerge(List<UUID> layers, List<UUID> covered) throws IOException {
    new SnapshotWatches(context, poolDir).stop(layers);
    return new Change(current(covered).size() == covered.size() ? layers : List.of(), List.of());
  }

  /// A change by Varve itself.
  public final class Change {
    private final List<UUID> current;
    private final List<UUID> watched;

    private Change(List<UUID> current, List<UUID> watched) {
      this.watched = watched;
      this.current = current;
    }

    /// Call it when the files are closed. A failure is a warning: a full pool must accept a delete.
    public void renew() {
      try {
        List<Stamp> changed = new ArrayList<>();
        for (Stamp old : recorded(current).values()) {
          Stamp stamp = actual(old.layer);
          if (stamp.size >= 0 && !stamp.equals(old)) {
            changed.add(stamp);
          }
        }
        if (!changed.isEmpty()) {
          context.write(tx -> changed.forEach(stamp -> put(tx, stamp)));
        }
        new SnapshotWatches(context, poolDir).renew(watched);
      } catch (CancelledException e) {
        throw e;
      } catch (IOException | VarveException e) {
        context.warn("the next upkeep verifies the changed layers again", e);
      }
    }
  }
}
