// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import io.varve.engine.ProblemCode;
import io.varve.engine.StoreException;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.disk.diff.CopyOfSnapshot;
import io.varve.engine.internal.protection.replication.SharedBases;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.FreeSpaceGuard;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.internal.vm.mirror.OriginalSpace;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.recovery.PlannedRestores;
import io.varve.engine.recovery.Restores;
import io.varve.engine.replica.DamagedReads;
import io.varve.engine.replica.ReplicaDisk;
import io.varve.engine.replica.ReplicaInventory;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.replica.ReplicaSnapshot;
import io.varve.engine.replica.SnapshotChanges;
import io.varve.ffi.FileStat;
import io.varve.image.ImageException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.ToLongFunction;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Refuses a restore whose selected snapshots do not fit into their pools, before anything is
/// copied. Side branches are copied once the VM is complete, and do not count.
final class SpaceCheck {
  private final Context context;
  private final ReplicaReader reader;
  private final ReplicaInventory inventory;
  private final Restores.Spec spec;
  private final Map<UUID, Set<UUID>> present = new HashMap<>();

  /// One snapshot to copy.
  ///
  /// @param base null for the whole snapshot
  private record Transfer(String replica, @Nullable UUID base, ReplicaSnapshot snapshot) {}

  SpaceCheck(
      Context context, ReplicaReader reader, ReplicaInventory inventory, Restores.Spec spec) {
    this.context = context;
    this.reader = reader;
    this.inventory = inventory;
    this.spec = spec;
  }

  /// @param images the space for original images, which may share a file system with a pool
  void require(List<Restores.Disk> disks, Map<Long, OriginalSpace> images) throws IOException {
    PlannedRestores planned = Objects.requireNonNullElseGet(spec.planned(), PlannedRestores::new);
    long poolDevice = deviceOf(new Resolver(context).pool(spec.pool()));
    for (Map.Entry<Long, OriginalSpace> each : images.entrySet()) {
      long others =
          planned.imageBytes(each.getKey()) + (each.getKey() == poolDevice ? planned.bytes() : 0);
      Optional<StoreException> shortage = each.getValue().shortage(context, spec.name(), others);
      if (shortage.isPresent()) {
        throw shortage.get();
      }
    }
    Map<String, List<Restores.Disk>> byPool =
        disks.stream()
            .collect(
                Collectors.groupingBy(disk -> Objects.requireNonNull(disk.address(spec).pool())));
    for (Map.Entry<String, List<Restores.Disk>> each : byPool.entrySet()) {
      PoolDirectory poolDir = new Resolver(context).pool(each.getKey());
      FreeSpaceGuard space = FreeSpaceGuard.in(context, poolDir.folder());
      long device = images.isEmpty() ? poolDevice : deviceOf(poolDir);
      OriginalSpace beside = images.get(device);
      long imageBytes = planned.imageBytes(device) + (beside == null ? 0 : beside.bytes());
      // The virtual sizes cost no request to the source, and bound the data.
      if (spec.planned() != null
          || each.getValue().stream()
                  .flatMap(disk -> replica(disk).snapshots().stream())
                  .mapToDouble(ReplicaSnapshot::size)
                  .sum()
              > space.usable() - imageBytes) {
        List<Transfer> transfers = new ArrayList<>();
        for (Restores.Disk disk : each.getValue()) {
          transfers.addAll(transfers(disk, poolDir));
        }
        require(space, transfers, planned, imageBytes);
      }
    }
    images.forEach((device, each) -> planned.addImages(device, each.bytes()));
  }

  /// The pool may have lost its folder of layers, which the restore creates again.
  private static long deviceOf(PoolDirectory pool) throws IOException {
    return FileStat.of(Files.exists(pool.folder()) ? pool.folder() : pool.root()).device();
  }

  private void require(
      FreeSpaceGuard space, List<Transfer> transfers, PlannedRestores planned, long imageBytes) {
    double own = sum(transfers, changes -> changes.summary().dataBytes());
    // What one VM of a host reserves is missing for the next.
    if (own + imageBytes > space.usable()
        || (spec.planned() != null && !space.isNegligible((long) own))) {
      own = sum(transfers, SnapshotChanges::estimateStoredBytes);
    }
    long needed = (long) (own + planned.bytes() + imageBytes);
    // Images alone may use the reserve of the pool.
    if (needed > space.usable() && needed > imageBytes) {
      throw new StoreException(
          ProblemCode.NO_SPACE,
          space.lack(
              "the restore of VM '%s'%s"
                  .formatted(spec.name(), planned.bytes() > 0 ? " and the others" : ""),
              needed),
          space.cure(needed)
              + (spec.target() == Restores.Target.NEW_DISKS
                  ? " Or choose another --pool, or leave out a disk with --exclude."
                  : ""));
    }
    planned.setUsableBytes(space.usable() - imageBytes);
    planned.addSnapshots(
        transfers.stream().map(each -> each.snapshot.origin()).toList(), (long) own);
  }

  private ReplicaDisk replica(Restores.Disk disk) {
    return inventory.disk(disk.replica()).orElseThrow();
  }

  /// The selected snapshot and its ancestors, down to one that the pool can reuse. A live restore
  /// can do without the ancestors.
  private List<Transfer> transfers(Restores.Disk disk, PoolDirectory poolDir) throws IOException {
    ReplicaDisk replica = replica(disk);
    List<Transfer> transfers = new ArrayList<>();
    Set<UUID> seen = new HashSet<>();
    UUID reused = null;
    for (ReplicaSnapshot at = replica.snapshot(disk.snapshot()).orElse(null);
        at != null && reused == null && seen.add(at.id()); ) {
      ReplicaSnapshot own = replica.snapshot(at.parent()).orElse(null);
      if (spec.target() != Restores.Target.NEW_DISKS && has(poolDir, at)) {
        reused = at.id();
      } else {
        boolean shares =
            RestoreFetch.sharesData(spec)
                && (!spec.replace()
                    || new Resolver(context).idOf(disk.address(spec).toString()).isEmpty());
        reused = own == null && shares ? sharedBase(disk, at, poolDir) : null;
        transfers.add(new Transfer(disk.replica(), own == null ? reused : own.id(), at));
      }
      at = own;
    }
    return spec.mode() == Restores.Mode.LIVE && !transfers.isEmpty()
        ? List.of(new Transfer(disk.replica(), reused, transfers.getFirst().snapshot))
        : transfers;
  }

  private @Nullable UUID sharedBase(
      Restores.Disk disk, ReplicaSnapshot first, PoolDirectory poolDir) throws IOException {
    SharedBases bases = new SharedBases(context, poolDir, reader, inventory);
    PlannedRestores planned = spec.planned();
    if (planned != null) {
      planned.addRelatives(
          spec.name(),
          Stream.concat(
                  replica(disk).snapshots().stream(),
                  bases.relatives(disk.replica(), first).stream())
              .map(ReplicaSnapshot::origin)
              .toList());
    }
    SharedBases.Base restored = bases.find(disk.replica(), first, null);
    if (restored != null) {
      return restored.id();
    }
    return planned == null ? null : bases.findPlanned(disk.replica(), first, planned::hasSnapshot);
  }

  /// True if the pool has the original of a snapshot, or a copy.
  private boolean has(PoolDirectory poolDir, ReplicaSnapshot snapshot) throws IOException {
    UUID pool = poolDir.row().id();
    Set<UUID> ids = present.get(pool);
    if (ids == null) {
      ids = new HashSet<>();
      for (SnapshotRow row :
          context.read(tx ->
              tx.disksOfPool(pool).stream()
                  .flatMap(disk -> tx.snapshots(disk.id()).stream())
                  .toList())) {
        if (row.kind() == SnapshotKind.STORAGE) {
          ids.add(row.id());
          ids.add(origin(poolDir, row));
        }
      }
      present.put(pool, ids);
    }
    return ids.contains(snapshot.origin()) || ids.contains(snapshot.id());
  }

  private UUID origin(PoolDirectory poolDir, SnapshotRow row) throws IOException {
    try {
      return Objects.requireNonNullElse(CopyOfSnapshot.origin(context, poolDir, row), row.id());
    } catch (NoSuchFileException | ImageException _) {
      // A lost snapshot is no copy of anything.
      return row.id();
    }
  }

  private double sum(List<Transfer> transfers, ToLongFunction<SnapshotChanges> measure) {
    return transfers.stream().mapToDouble(each -> bytes(each, measure)).sum();
  }

  /// Zero for damaged data, which its copy reports.
  private long bytes(Transfer transfer, ToLongFunction<SnapshotChanges> measure) {
    try (SnapshotChanges changes =
        reader.changes(transfer.replica, transfer.base, transfer.snapshot.id())) {
      return measure.applyAsLong(changes);
    } catch (VarveException e) {
      if (!DamagedReads.isDamage(e)) {
        throw e;
      }
      return 0;
    }
  }
}
