// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.snapshot;

import io.varve.engine.DiskAddress;
import io.varve.engine.InvalidRequestException;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DeletedRow;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.disk.merge.Reaper;
import io.varve.engine.internal.disk.snapshot.storage.UndeleteSnapshot;
import io.varve.engine.internal.disk.space.SnapshotViews;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.DeletePreview;
import io.varve.engine.model.DeletedView;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.text.TimeSpan;
import io.varve.engine.view.NameWithId;
import io.varve.image.qcow2.Qcow2Space;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;

/// Deleted snapshots that can be undeleted during a grace period. Until it ends and they are
/// collected, their layers are treated like those of snapshots: no merge changes them.
public record SnapshotTrash(
    Context context,
    Journal journal,
    SnapshotViews snapshotViews,
    Reaper reaper,
    UndeleteSnapshot undelete) {
  private static final Duration MAX_GRACE = Duration.ofDays(3650);

  /// Refuses a grace period that is negative or longer than ten years.
  public static void requirePossible(Duration time) {
    if (time.isNegative() || time.compareTo(MAX_GRACE) > 0) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_REQUEST,
          "the grace period cannot be " + time,
          "Give a time from 0 to 3650 days.");
    }
  }

  public static RefusedException notInside(String why) {
    return new RefusedException(
        ProblemCode.NOT_ALLOWED_HERE,
        why + ": a compute snapshot frees its clusters inside the image when it is deleted",
        "Only storage snapshots can be recovered. Export the snapshot first if you may need it.");
  }

  /// Adds a note to a preview if the pool's grace period delays the freeing of space.
  ///
  /// @param what the kind of deleted object, in the plural
  public static DeletePreview noted(DeletePreview preview, PoolDirectory poolDir, String what) {
    long grace = poolDir.row().undeleteMillis();
    return grace == 0
        ? preview
        : preview.withNote(
            "pool '%s' keeps %s recoverable for %s, unless --grace overrides that"
                .formatted(poolDir.row().name(), what, TimeSpan.display(Duration.ofMillis(grace))));
  }

  /// Lists the deleted snapshots of one disk, or of all disks if it is null.
  List<DeletedView> list(@Nullable ResolvedDisk only) {
    List<DeletedView> views = new ArrayList<>();
    List<PoolRow> pools = only == null ? context.respondingPools() : List.of(only.poolDir().row());
    for (PoolRow pool : pools) {
      PoolDirectory poolDir = new PoolDirectory(pool);
      for (DeletedRow row : context.read(tx -> tx.deletedSnapshots(pool.id()))) {
        LayerRow layer = context.read(tx -> Layers.require(tx, row.layer()));
        DiskRow disk = context.read(tx -> tx.disk(layer.disk())).orElse(null);
        if (disk != null && (only == null || only.disk().id().equals(disk.id()))) {
          views.add(view(poolDir, disk, layer, row));
        }
      }
    }
    return views;
  }

  private static DeletedView view(
      PoolDirectory poolDir, DiskRow disk, LayerRow layer, DeletedRow row) {
    return new DeletedView(
        poolDir.row().name() + "/" + disk.name(),
        row.name(),
        Instant.ofEpochMilli(layer.frozenMillis()),
        Instant.ofEpochMilli(row.untilMillis()),
        allocated(poolDir, layer.id()));
  }

  /// The allocated bytes of a layer's file.
  public static long allocated(PoolDirectory poolDir, UUID layer) {
    try (FileStorage file =
        FileStorage.open(
            poolDir.file(PoolDirectory.fileName(layer)),
            FileAccess.READ_ONLY,
            LockMode.FORCE_SHARE)) {
      return Qcow2Space.allocatedBytes(file);
    } catch (IOException _) {
      // A missing file uses no space. Undeleting it reports the error.
      return 0;
    }
  }

  /// The deleted snapshot of this name that has the most time left.
  DeletedRow require(ResolvedDisk found, NameWithId wanted) {
    String name = wanted.name();
    return context
        .read(tx ->
            tx.deletedSnapshots(found.poolDir().row().id()).stream()
                .filter(row -> row.name().equals(name) && wanted.accepts(row.snapshot()))
                .filter(row -> found.disk().id().equals(diskOf(tx, row)))
                .max(Comparator.comparingLong(DeletedRow::untilMillis)))
        .orElseThrow(() ->
            new NotFoundException(
                ProblemCode.SNAPSHOT_NOT_FOUND,
                "no deleted snapshot '" + found.address() + "@" + name + "' is recoverable",
                "List recoverable snapshots: varve snapshot list --deleted"));
  }

  private static @Nullable UUID diskOf(CatalogTx tx, DeletedRow row) {
    return tx.layer(row.layer()).map(LayerRow::disk).orElse(null);
  }

  /// Undeletes a snapshot under an unused name. The caller holds the family's lock.
  SnapshotView undelete(ResolvedDisk found, DeletedRow row, String name) throws IOException {
    undelete.undelete(found.poolDir(), found.disk().family(), row, name);
    return snapshotViews.show(
        found, DiskAddress.disk(found.poolDir().row().name(), found.disk().name()).at(name));
  }

  /// Collects the expired snapshots of one pool or of all, so that their layers can be merged. A
  /// family that is busy is retried by the next call.
  public void collectDue(@Nullable UUID only, BiConsumer<String, VarveException> failed) {
    for (PoolRow pool :
        only == null
            ? context.presentPools()
            : context.read(tx -> tx.pool(only)).stream().toList()) {
      PoolDirectory poolDir = new PoolDirectory(pool);
      if (Files.exists(poolDir.root())) {
        for (UUID family : due(pool.id())) {
          try (PoolLocks.Held _ = context.locks().exclusive(poolDir, family)) {
            journal.recover(poolDir, family);
            reaper.collect(poolDir, family, false);
          } catch (IOException | VarveException e) {
            failed.accept(
                "deleted snapshots in pool %s were not collected".formatted(pool.name()),
                Problems.of(e));
          }
        }
      }
    }
  }

  private Set<UUID> due(UUID pool) {
    long now = context.now();
    return context.read(tx -> {
      Set<UUID> families = new LinkedHashSet<>();
      tx.deletedSnapshots(pool).stream()
          .filter(row -> row.untilMillis() <= now)
          .map(row -> tx.layer(row.layer()).map(LayerRow::family).orElse(null))
          .filter(Objects::nonNull)
          .forEach(families::add);
      return families;
    });
  }
}
