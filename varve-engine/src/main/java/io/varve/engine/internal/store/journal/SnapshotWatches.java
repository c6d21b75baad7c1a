// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.journal;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.row.RowTable;
import io.varve.engine.internal.store.row.RowType;
import io.varve.image.ImageException;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.storage.FileKey;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.zip.CRC32C;

/// Notices writes to the file of a new snapshot until it has checksums.
///
/// A changed size or modification time only raises a suspicion. It blocks nothing, and stays until
/// the user accepts it or deletes the snapshot. A watch ends without a suspicion once its file has
/// another inode or identity: it was copied, or Varve was interrupted while it changed the header.
public record SnapshotWatches(Context context, PoolDirectory poolDir) {
  private static final RowType<Watch> ROWS =
      RowType.<Watch>of(
              "snapshot-watch",
              row -> row.stamp.layer(),
              (row, out) ->
                  out.id(row.snapshot)
                      .id(row.stamp.layer())
                      .number(row.stamp.size())
                      .number(row.stamp.modifiedNanos())
                      .number(row.fingerprint)
                      .flag(row.written),
              in ->
                  new Watch(
                      in.id(),
                      new FileStamps.Stamp(in.id(), in.number(), in.number()),
                      in.number(),
                      in.flag()))
          .ownedBy(Watch::snapshot);

  /// The fingerprint of a file that is missing, unreadable or no snapshot.
  private static final long NONE = -1;

  /// @param fingerprint a checksum of the file's inode number and of the identity in its header
  private record Watch(UUID snapshot, FileStamps.Stamp stamp, long fingerprint, boolean written) {}

  /// What a watch shows about a layer's file.
  public enum State {
    UNWATCHED,
    UNCHANGED,
    WRITTEN
  }

  private RowTable<Watch> rows(CatalogTx tx) {
    return ROWS.in(tx, poolDir.row().id());
  }

  /// Reads a frozen file, and returns the change that starts its watch. Apply that after the
  /// snapshot's row is inserted.
  public Consumer<CatalogTx> start(UUID snapshot, UUID layer) throws IOException {
    Watch watch = new Watch(snapshot, actual(layer), fingerprint(layer), false);
    return tx -> {
      if (watch.fingerprint != NONE && tx.snapshotOfLayer(layer).isPresent()) {
        rows(tx).put(watch);
      }
    };
  }

  private FileStamps.Stamp actual(UUID layer) throws IOException {
    return new FileStamps(context, poolDir).actual(layer);
  }

  private long fingerprint(UUID layer) throws IOException {
    Path file = poolDir.file(PoolDirectory.fileName(layer));
    try {
      VarveIdentity own = LayerFiles.identity(file).orElse(null);
      if (own == null || own.role() != VarveIdentity.Role.SNAPSHOT) {
        return NONE;
      }
      CRC32C sum = new CRC32C();
      sum.update((FileKey.of(file).inode() + " " + own).getBytes(StandardCharsets.UTF_8));
      return sum.getValue();
    } catch (NoSuchFileException | ImageException _) {
      // The checks for damage report such a file.
      return NONE;
    }
  }

  private State state(Watch watch) throws IOException {
    UUID layer = watch.stamp.layer();
    if (watch.written) {
      return State.WRITTEN;
    }
    if (watch.stamp.equals(actual(layer))) {
      return State.UNCHANGED;
    }
    // A job that writes to the file has ended its watch first.
    return watch.fingerprint == fingerprint(layer) && find(List.of(layer)).contains(watch)
        ? State.WRITTEN
        : State.UNWATCHED;
  }

  public State state(UUID layer) throws IOException {
    List<Watch> found = find(List.of(layer));
    return found.isEmpty() ? State.UNWATCHED : state(found.getFirst());
  }

  private List<Watch> find(Collection<UUID> layers) {
    return context.read(tx -> layers.stream().flatMap(id -> rows(tx).get(id).stream()).toList());
  }

  /// The snapshots whose files were written. Changes nothing.
  public List<SnapshotRow> written() throws IOException {
    List<SnapshotRow> written = new ArrayList<>();
    for (Watch watch : context.read(tx -> rows(tx).list())) {
      if (state(watch) == State.WRITTEN) {
        context.read(tx -> tx.snapshotOfLayer(watch.stamp.layer())).ifPresent(written::add);
      }
    }
    return written;
  }

  /// Records the suspicions that a change by Varve would hide, and returns the unchanged layers.
  List<UUID> check(Collection<UUID> layers) throws IOException {
    List<UUID> unchanged = new ArrayList<>();
    for (Watch watch : find(layers)) {
      State state = state(watch);
      if (state == State.UNCHANGED) {
        unchanged.add(watch.stamp.layer());
      } else if (!watch.written) {
        context.write(tx -> end(tx, watch, state));
      }
    }
    return unchanged;
  }

  /// Returns the change that ends the watches of these layers, and keeps their suspicions.
  public Consumer<CatalogTx> end(Collection<UUID> layers) throws IOException {
    Map<Watch, State> states = new HashMap<>();
    for (Watch watch : find(layers)) {
      states.put(watch, state(watch));
    }
    return tx -> states.forEach((watch, state) -> end(tx, watch, state));
  }

  private void end(CatalogTx tx, Watch watch, State state) {
    if (rows(tx).get(watch.stamp.layer()).filter(watch::equals).isEmpty()) {
      return;
    }
    if (state == State.WRITTEN) {
      rows(tx).put(new Watch(watch.snapshot, watch.stamp, watch.fingerprint, true));
    } else {
      rows(tx).delete(watch.stamp.layer());
    }
  }

  /// Ends the watches of layers that a job is about to write.
  void stop(Collection<UUID> layers) throws IOException {
    if (!find(layers).isEmpty()) {
      context.write(end(layers));
    }
  }

  /// Continues the watches of unchanged layers after Varve has written their headers.
  void renew(Collection<UUID> layers) throws IOException {
    List<Watch> renewed = new ArrayList<>();
    for (Watch old : find(layers)) {
      UUID layer = old.stamp.layer();
      FileStamps.Stamp stamp = actual(layer);
      long fingerprint = fingerprint(layer);
      if (!old.written
          && fingerprint != NONE
          && !old.equals(new Watch(old.snapshot, stamp, fingerprint, false))) {
        renewed.add(new Watch(old.snapshot, stamp, fingerprint, false));
      }
    }
    if (!renewed.isEmpty()) {
      context.write(tx -> renewed.forEach(rows(tx)::put));
    }
  }

  /// Drops the suspicion of a snapshot.
  ///
  /// @param watch false if it has checksums by now
  public void accept(SnapshotRow snapshot, boolean watch) throws IOException {
    Consumer<CatalogTx> start = watch ? start(snapshot.id(), snapshot.layer()) : _ -> {};
    context.write(tx -> {
      rows(tx).delete(snapshot.layer());
      start.accept(tx);
    });
  }
}
