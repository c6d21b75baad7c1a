// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.doctor;

import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.disk.space.DiskViews;
import io.varve.engine.internal.store.lifecycle.RestoreRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.EngineCall;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.state.StateFolder;
import io.varve.engine.internal.store.state.StateRecord;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.DiskView;
import io.varve.engine.text.Count;
import io.varve.engine.view.Inspection.DiskFault;
import io.varve.engine.view.Inspection.DiskFault.Kind;
import io.varve.engine.view.Inspection.Removal;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Classifies the problems of a pool's disks, and finds the snapshots that have lost a file.
record DiskInspector(Context context, PoolDirectory poolDir) {
  List<DiskFault> inspect(List<DiskView> views) throws IOException {
    context.requireCurrent(poolDir);
    Map<UUID, List<LayerRow>> missing = missingLayers();
    Map<UUID, DiskFault> states = incompleteStates();
    List<DiskFault> faults = new ArrayList<>();
    for (DiskView view : views) {
      DiskRow disk = context.read(tx -> tx.disk(view.id())).orElse(null);
      if (disk != null) {
        Optional.ofNullable(inspect(view, disk, missing.getOrDefault(disk.family(), List.of())))
            .or(() -> Optional.ofNullable(states.get(disk.id())))
            .ifPresent(faults::add);
      }
    }
    return faults;
  }

  private @Nullable DiskFault inspect(DiskView view, DiskRow disk, List<LayerRow> missing)
      throws IOException {
    String problem = view.problem();
    if (problem == null && missing.isEmpty()) {
      return null;
    }
    boolean busy = context.read(tx -> !tx.intents(disk.pool(), disk.family()).isEmpty());
    if (busy) {
      return problem != null && problem.startsWith(EngineCall.UNFINISHED)
          ? new DiskFault(view.address(), Kind.INTERRUPTED, problem)
          : null;
    }
    if (problem != null && RestoreRow.problem(context, disk) != null) {
      return new DiskFault(view.address(), Kind.RESTORING, problem);
    }
    if (problem != null && problem.contains(DiskViews.RESCAN)) {
      return new DiskFault(view.address(), Kind.NEEDS_RESCAN, problem);
    }
    return context
        .read(tx -> Optional.ofNullable(damage(new RecoveryHint(tx, poolDir), view, disk, missing)))
        .orElse(null);
  }

  private @Nullable DiskFault damage(
      RecoveryHint hint, DiskView view, DiskRow disk, List<LayerRow> missing) {
    List<Path> files = missing.stream().map(poolDir::file).toList();
    Optional<LayerRow> inChain =
        missing.stream().filter(layer -> hint.reads(disk, layer.id())).findFirst();
    if (view.problem() != null || inChain.isPresent()) {
      SnapshotRow intact = hint.newestIntact(disk);
      return new DiskFault(
          view.address(),
          Kind.DAMAGED,
          inChain
              .map(layer -> "its layer %s is missing".formatted(poolDir.file(layer)))
              .orElseGet(() -> Objects.requireNonNull(view.problem())),
          intact == null || inChain.isEmpty() ? null : Instant.ofEpochMilli(intact.createdMillis()),
          inChain.map(layer -> hint.without(layer.id(), disk.id())).orElse(null),
          files);
    }
    for (LayerRow layer : missing) {
      List<String> names = hint.snapshotsOn(layer.id(), disk);
      if (!names.isEmpty()) {
        return lost(disk, names, poolDir.file(layer), hint.without(layer.id(), disk.id()), files);
      }
    }
    return null;
  }

  private DiskFault lost(
      DiskRow disk, List<String> snapshots, Path file, Removal removal, List<Path> missing) {
    String others =
        snapshots.size() == 1 ? "" : " and " + Count.of(snapshots.size() - 1L, "other snapshot");
    return new DiskFault(
        new ResolvedDisk(poolDir, disk).address(),
        Kind.SNAPSHOT_LOST,
        "a file of @%s%s is missing: %s".formatted(snapshots.getFirst(), others, file),
        null,
        removal,
        missing);
  }

  /// By family.
  private Map<UUID, List<LayerRow>> missingLayers() {
    return context.read(tx -> tx.layersOfPool(poolDir.row().id())).stream()
        .filter(layer -> poolDir.virtual() && Files.notExists(poolDir.file(layer)))
        .collect(Collectors.groupingBy(LayerRow::family));
  }

  /// The VM snapshots that lack a firmware file, by their first disk.
  private Map<UUID, DiskFault> incompleteStates() throws IOException {
    Map<UUID, DiskFault> faults = new HashMap<>();
    for (SavedVmState state : StateFolder.of(context, poolDir).all()) {
      Path file = state.missingFile();
      if (file == null || state.isReceived() || state.record().disks().isEmpty()) {
        continue;
      }
      StateRecord.Member first = state.record().disks().getFirst();
      DiskRow disk = context.read(tx -> tx.disk(first.disk())).orElse(null);
      for (SnapshotRow row : context.read(tx -> tx.snapshots(first.disk()))) {
        if (disk != null && row.id().equals(first.snapshot())) {
          String address = new ResolvedDisk(poolDir, disk).address() + "@" + row.name();
          faults.putIfAbsent(
              disk.id(),
              lost(
                  disk,
                  List.of(row.name()),
                  file,
                  new Removal(Removal.Kind.DELETE_SNAPSHOT, address, false),
                  List.of(file)));
        }
      }
    }
    return faults;
  }
}
