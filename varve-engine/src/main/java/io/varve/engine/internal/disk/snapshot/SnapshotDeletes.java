// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.snapshot;

import io.varve.engine.DiskAddress;
import io.varve.engine.InvalidRequestException;
import io.varve.engine.ProblemCode;
import io.varve.engine.Snapshots;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.disk.merge.PunchFirst;
import io.varve.engine.internal.disk.merge.Reaper;
import io.varve.engine.internal.disk.snapshot.compute.ComputeService;
import io.varve.engine.internal.disk.snapshot.compute.OfflineComputeSnapshot;
import io.varve.engine.internal.store.journal.RevertTargets;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.ComputeSnapshots;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.DeleteOutcome;
import io.varve.engine.model.DeletePreview;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.view.NameWithId;
import io.varve.image.qcow2.InternalSnapshot;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Deletes snapshots of the disks of one family together, and previews that.
public record SnapshotDeletes(
    Context context,
    Resolver resolver,
    OperationRunner operations,
    Reaper reaper,
    PunchFirst punchFirst,
    ComputeService compute) {

  /// The selected snapshots of one disk.
  private record Selected(
      ResolvedDisk found, List<SnapshotRow> storage, List<DiskAddress> compute) {}

  /// See [Snapshots#related].
  List<List<DiskAddress>> related(List<DiskAddress> snapshots) {
    Map<DiskAddress, ResolvedDisk> disks = new LinkedHashMap<>();
    Map<UUID, List<DiskAddress>> families = new LinkedHashMap<>();
    for (DiskAddress snapshot : snapshots) {
      ResolvedDisk found = disks.computeIfAbsent(snapshot.diskOnly(), resolver::disk);
      families
          .computeIfAbsent(found.disk().family(), _ -> new ArrayList<>())
          .add(DiskAddress.parseDisk(found.address()).at(Resolver.snapshotName(snapshot)));
    }
    return families.values().stream().map(each -> each.stream().distinct().toList()).toList();
  }

  public DeleteOutcome delete(List<DiskAddress> snapshots, @Nullable Duration grace) {
    DiskAddress disk = firstDisk(snapshots);
    if (grace != null) {
      SnapshotTrash.requirePossible(grace);
    }
    return operations.onSnapshots(disk, found -> delete(found, snapshots, grace));
  }

  public void requireDeletable(List<DiskAddress> snapshots, @Nullable Duration grace) {
    operations.previewing(firstDisk(snapshots), found -> select(found, snapshots, grace));
  }

  /// Refuses if a snapshot is missing or held, or cannot be recovered as requested.
  public void requireDeletable(
      ResolvedDisk found, List<DiskAddress> snapshots, @Nullable Duration grace)
      throws IOException {
    select(found, snapshots, grace);
  }

  /// The caller holds the family's lock.
  ///
  /// @param found the disk of the first snapshot
  public DeleteOutcome delete(
      ResolvedDisk found, List<DiskAddress> snapshots, @Nullable Duration grace)
      throws IOException {
    DeleteOutcome all = null;
    List<SnapshotRow> rows = new ArrayList<>();
    List<String> names = new ArrayList<>();
    for (Selected disk : select(found, snapshots, grace)) {
      for (DiskAddress snapshot : disk.compute()) {
        DeleteOutcome one = compute.delete(disk.found(), internal(disk.found(), snapshot));
        all = all == null ? one : all.plus(one);
      }
      rows.addAll(disk.storage());
      disk.storage().forEach(row -> names.add(disk.found().disk().name() + "@" + row.name()));
    }
    if (rows.isEmpty()) {
      return Objects.requireNonNull(all);
    }
    PoolDirectory poolDir = found.poolDir();
    UUID family = found.disk().family();
    long millis = grace == null ? poolDir.row().undeleteMillis() : grace.toMillis();
    DeleteOutcome storage =
        millis == 0
            ? reaper.delete(poolDir, family, rows, names)
            : reaper.deleteUntil(poolDir, family, rows, names, context.now() + millis);
    return all == null ? storage : storage.plus(all);
  }

  public DeletePreview preview(List<DiskAddress> snapshots) {
    // The lock keeps jobs from removing a layer while it is read.
    return operations.previewing(firstDisk(snapshots), found -> preview(found, snapshots));
  }

  private DeletePreview preview(ResolvedDisk found, List<DiskAddress> snapshots)
      throws IOException {
    List<Selected> disks = select(found, snapshots, null);
    List<SnapshotRow> rows = disks.stream().flatMap(disk -> disk.storage().stream()).toList();
    Family family = context.read(tx -> Family.read(tx, found.disk().family()));
    DeletePreview preview =
        new DeletePreviews(context, punchFirst, found.poolDir(), family).ofSnapshots(rows);
    if (!rows.isEmpty()) {
      preview = SnapshotTrash.noted(preview, found.poolDir(), "snapshots");
    }
    for (Selected disk : disks) {
      if (!disk.compute().isEmpty()) {
        preview = withCompute(preview, disk);
      }
    }
    return preview;
  }

  private DeletePreview withCompute(DeletePreview preview, Selected disk) throws IOException {
    Path image = image(disk.found());
    List<InternalSnapshot> inside = new ArrayList<>();
    long bytes;
    try (Qcow2Layer layer = LayerFiles.openToInspect(image)) {
      for (DiskAddress snapshot : disk.compute()) {
        inside.add(OfflineComputeSnapshot.named(layer, snapshot));
      }
      bytes = layer.snapshots().freedByDeleting(inside);
    }
    List<String> names =
        inside.stream().map(each -> disk.found().disk().name() + "@" + each.name()).toList();
    return preview.withInside(names, bytes, canPunch(image));
  }

  private static boolean canPunch(Path image) throws IOException {
    if (!Files.isWritable(image)) {
      return false;
    }
    // Nothing is written here.
    try (FileStorage file = Fence.openForWriting(image, LockMode.NONE)) {
      return file.capabilities().punch();
    }
  }

  /// Resolves and checks all snapshots before anything is deleted.
  private List<Selected> select(
      ResolvedDisk first, List<DiskAddress> snapshots, @Nullable Duration grace)
      throws IOException {
    Map<DiskAddress, List<DiskAddress>> byDisk = new LinkedHashMap<>();
    snapshots.forEach(
        each -> byDisk.computeIfAbsent(each.diskOnly(), _ -> new ArrayList<>()).add(each));
    List<Selected> selected = new ArrayList<>();
    Set<UUID> seen = new HashSet<>();
    for (Map.Entry<DiskAddress, List<DiskAddress>> disk : byDisk.entrySet()) {
      ResolvedDisk found = selected.isEmpty() ? first : resolver.disk(disk.getKey());
      if (!found.disk().family().equals(first.disk().family())) {
        throw invalid("the snapshots are of " + byDisk.size() + " disks that share no layers");
      }
      if (!seen.add(found.disk().id())) {
        throw invalid("disk " + found.address() + " is named in two ways");
      }
      selected.add(ofDisk(found, disk.getValue(), grace));
    }
    return selected;
  }

  private Selected ofDisk(ResolvedDisk found, List<DiskAddress> snapshots, @Nullable Duration grace)
      throws IOException {
    List<SnapshotRow> rows = context.read(tx -> tx.snapshots(found.disk().id()));
    Map<String, SnapshotRow> known =
        rows.stream()
            .filter(row -> row.kind() == SnapshotKind.STORAGE)
            .collect(Collectors.toMap(SnapshotRow::name, Function.identity()));
    Selected selected = new Selected(found, new ArrayList<>(), new ArrayList<>());
    Set<String> targets = context.read(tx -> RevertTargets.of(tx, found.disk()));
    for (DiskAddress given : snapshots) {
      NameWithId wanted = NameWithId.parse(Resolver.snapshotName(given));
      DiskAddress snapshot = given.at(wanted.name());
      RevertTargets.requireUnneeded(targets, found.address(), wanted.name());
      SnapshotRow row = known.get(wanted.name());
      if (wanted.id() != null
          && !wanted.accepts(row == null ? computeId(found, snapshot, rows) : row.id())) {
        throw NameWithId.replaced(ProblemCode.SNAPSHOT_NOT_FOUND, "snapshot '" + snapshot + "'");
      }
      if (row == null) {
        selected.compute().add(snapshot);
      } else {
        selected.storage().add(row);
      }
    }
    // Refuses after a rescan has dropped the active layer, which may return and need these layers.
    Layers.active(context, found.disk());
    Holds.requireFree(context, found, selected.storage());
    for (DiskAddress snapshot : selected.compute()) {
      internal(found, snapshot);
      if (grace != null && !grace.isZero()) {
        throw SnapshotTrash.notInside("'" + snapshot + "' cannot be recovered");
      }
    }
    return selected;
  }

  private UUID computeId(ResolvedDisk found, DiskAddress snapshot, List<SnapshotRow> known)
      throws IOException {
    return ComputeSnapshots.rows(List.of(internal(found, snapshot)), known, found.disk())
        .getFirst()
        .id();
  }

  /// Finds a compute snapshot in the disk's image.
  public InternalSnapshot internal(ResolvedDisk found, DiskAddress snapshot) throws IOException {
    try (Qcow2Layer layer = LayerFiles.openToInspect(image(found))) {
      return OfflineComputeSnapshot.named(layer, snapshot);
    }
  }

  private Path image(ResolvedDisk found) {
    return found.poolDir().file(Layers.active(context, found.disk()));
  }

  private static DiskAddress firstDisk(List<DiskAddress> snapshots) {
    if (snapshots.isEmpty()) {
      throw invalid("no snapshot is named");
    }
    long distinct =
        snapshots.stream()
            .map(each -> each.at(NameWithId.parse(Resolver.snapshotName(each)).name()))
            .distinct()
            .count();
    if (distinct < snapshots.size()) {
      throw invalid("a snapshot is named twice");
    }
    return snapshots.getFirst().diskOnly();
  }

  private static InvalidRequestException invalid(String reason) {
    return new InvalidRequestException(
        ProblemCode.INVALID_REQUEST, reason, "Name each snapshot of one disk once.");
  }
}
