// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.drift;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.drift.Drift.Kind;
import io.varve.engine.internal.store.journal.FileStamps;
import io.varve.engine.internal.store.journal.SnapshotWatches;
import io.varve.engine.internal.store.lifecycle.RestoreRow;
import io.varve.engine.internal.store.pool.BackingName;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.state.StateRecord;
import io.varve.engine.internal.store.state.VmStates;
import io.varve.engine.internal.store.tree.FileFacts;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.OwnFiles;
import io.varve.engine.internal.store.tree.Policy;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.NodeRole;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmState;
import io.varve.image.process.Descriptor;
import io.varve.image.process.ProcessFiles;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.format.HeaderArea;
import io.varve.image.storage.ImageUse;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Compares the devices of a libvirt VM with its recorded disks. It reads headers, and changes
/// nothing.
///
/// @param recorded the IDs of the VM's recorded disks
public record Drifts(Context context, List<UUID> recorded) {

  /// At most one for each device.
  public List<Drift> all(List<VmDisk> devices, VmState state) throws IOException {
    List<Drift> all = new ArrayList<>(ofFiles(devices));
    for (VmDisk device : devices) {
      ResolvedDisk disk = device.writable() ? new OwnFiles(context).disk(device.file()) : null;
      Kind kind = disk != null && disk.poolDir().virtual() ? inPlace(disk, state) : null;
      if (disk != null && kind != null) {
        all.add(new Drift(device, disk, kind));
      }
    }
    return all;
  }

  private @Nullable Kind inPlace(ResolvedDisk disk, VmState state) throws IOException {
    List<LayerRow> chain = chain(disk);
    if (chain.isEmpty()) {
      return null;
    }
    Path active = disk.poolDir().file(chain.getFirst());
    // QEMU keeps its read lock on a layer that a concurrent snapshot has frozen.
    if (state != VmState.OFF
        && Files.exists(active)
        && !ImageUse.of(active).read()
        && (state == VmState.RUNNING || !mayBeOpen(active))) {
      return Kind.UNLINKED;
    }
    if (isRewritten(disk)) {
      return Kind.REWRITTEN;
    }
    // In a pool of two hosts, all snapshots are internal.
    return LayerHeaders.hasSnapshots(active)
            && Policy.snapshotKind(context, disk.poolDir()) == SnapshotKind.STORAGE
        ? Kind.INTERNAL
        : null;
  }

  /// A paused guest holds no image locks after a migration or a save of its memory.
  private static boolean mayBeOpen(Path file) throws IOException {
    ProcessFiles all = ProcessFiles.of(ProcessFiles.processes());
    for (Descriptor open : all.descriptors()) {
      try {
        if (open.name().endsWith(file.getFileName()) && Files.isSameFile(open.path(), file)) {
          return true;
        }
      } catch (IOException _) {
        // It was closed meanwhile.
      }
    }
    return !all.complete();
  }

  public boolean isRewritten(ResolvedDisk disk) throws IOException {
    for (LayerRow layer : chain(disk)) {
      if (LayerHeaders.isRewritten(disk.poolDir().file(layer))) {
        return true;
      }
    }
    return false;
  }

  private List<LayerRow> chain(ResolvedDisk disk) {
    return context.read(tx ->
        tx.layer(disk.disk().activeLayer()).map(top -> Layers.chain(tx, top)).orElse(List.of()));
  }

  /// The devices that have another file in place of a recorded disk. It opens no file if there are
  /// none.
  public List<Drift> ofFiles(List<VmDisk> devices) throws IOException {
    List<VmDisk> others = new ArrayList<>();
    List<UUID> absent = new ArrayList<>(recorded);
    for (VmDisk device : devices) {
      ResolvedDisk disk = new OwnFiles(context).disk(device.file());
      if (disk != null) {
        absent.remove(disk.disk().id());
      } else if (device.writable() && !isTemporary(device.file())) {
        others.add(device);
      }
    }
    List<ResolvedDisk> disks = new ArrayList<>(others.isEmpty() ? List.of() : resolve(absent));
    List<Drift> drifts = new ArrayList<>();
    // Devices can be reordered, so their names are the last resort.
    for (boolean byName : List.of(false, true)) {
      for (VmDisk device : List.copyOf(others)) {
        for (ResolvedDisk disk : disks) {
          if (byName ? device.device().equals(lastDevice(disk)) : belongsTo(device.file(), disk)) {
            Optional.ofNullable(classify(device.file(), disk))
                .ifPresent(kind -> drifts.add(new Drift(device, disk, kind)));
            others.remove(device);
            disks.remove(disk);
            break;
          }
        }
      }
    }
    return drifts;
  }

  private List<ResolvedDisk> resolve(List<UUID> ids) {
    return context
        .read(tx ->
            ids.stream()
                .flatMap(id -> tx.disk(id).stream())
                .flatMap(disk ->
                    tx
                        .pool(disk.pool())
                        .map(pool -> new ResolvedDisk(new PoolDirectory(pool), disk))
                        .stream())
                .toList())
        .stream()
        .filter(disk ->
            disk.poolDir().virtual()
                && Files.isDirectory(disk.poolDir().folder())
                && RestoreRow.problem(context, disk.disk()) == null)
        .toList();
  }

  /// True for the overlay of a transient disk or of a live restore.
  private boolean isTemporary(Path file) {
    return file.toString().contains(".TRANSIENT-")
        || pools().anyMatch(pool -> file.startsWith(pool.root().resolve(PoolDirectory.RESTORING)));
  }

  private Stream<PoolDirectory> pools() {
    return context.read(CatalogTx::pools).stream()
        .map(PoolDirectory::new)
        .filter(PoolDirectory::virtual);
  }

  /// True if a file is or was one of the disk's, or is backed by one.
  public boolean belongsTo(Path file, ResolvedDisk disk) throws IOException {
    for (Path each : Files.exists(file) ? BackingName.chain(file) : List.of(file)) {
      LayerRow layer =
          context.read(tx -> PoolDirectory.layerOf(each).flatMap(tx::layer)).orElse(null);
      if (layer != null) {
        return layer.disk().equals(disk.disk().id());
      }
    }
    return FormerFiles.contains(context, disk.disk(), file);
  }

  /// The disk's device in its newest VM snapshot; empty if it has none.
  public String lastDevice(ResolvedDisk disk) throws IOException {
    VmStates states = new VmStates(context);
    return states.oldestFirst(states.all()).reversed().stream()
        .map(SavedVmState::record)
        .flatMap(state -> state.disks().stream())
        .filter(member -> member.disk().equals(disk.disk().id()) && !member.device().isEmpty())
        .map(StateRecord.Member::device)
        .findFirst()
        .orElse("");
  }

  /// Null for damage, for an operation in progress, and for a missing file that Varve never knew.
  private @Nullable Kind classify(Path file, ResolvedDisk disk) throws IOException {
    Path active = disk.poolDir().file(PoolDirectory.fileName(disk.disk().activeLayer()));
    LayerRow layer = new OwnFiles(context).layer(file);
    boolean own = layer != null && layer.disk().equals(disk.disk().id());
    boolean unlisted =
        layer == null
            && PoolDirectory.layerOf(file).isPresent()
            && pools().anyMatch(pool -> pool.folder().equals(file.getParent()));
    boolean former = FormerFiles.contains(context, disk.disk(), file);
    if (Files.notExists(file)) {
      return Files.exists(active) && (own || unlisted || former) ? Kind.OUTDATED : null;
    }
    if (layer != null) {
      if (layer.role() != NodeRole.ACTIVE && (former || mayBeWritten(file, layer, disk))) {
        return Kind.DISPLACED;
      }
      return own && Files.exists(active) ? Kind.OUTDATED : null;
    }
    if (unlisted) {
      return null;
    }
    return Files.exists(active) && BackingName.chain(file).contains(active.toRealPath())
        ? Kind.OVERLAY
        : Kind.DISPLACED;
  }

  /// A block commit leaves the seal intact. File times then raise the suspicion, which leaves the
  /// decision to the user.
  private boolean mayBeWritten(Path file, LayerRow frozen, ResolvedDisk disk) throws IOException {
    if (ImageUse.of(file).written()
        || LayerHeaders.read(file).filter(HeaderArea::isWorkedWith).isPresent()) {
      return true;
    }
    List<LayerRow> chain = chain(disk);
    if (!chain.contains(frozen) || !hasChanged(frozen, disk)) {
      return false;
    }
    for (LayerRow above : chain.subList(0, chain.indexOf(frozen))) {
      if (Files.notExists(disk.poolDir().file(above))) {
        return true;
      }
      try (Qcow2Layer layer = LayerFiles.openToInspect(disk.poolDir().file(above))) {
        if (FileFacts.holdsAnything(layer)) {
          return true;
        }
      }
    }
    // The active layer reads the same as this one.
    return false;
  }

  /// True if a file differs from what Varve last saw. Only a file without such a record is compared
  /// with the active layer, whose time would otherwise cancel a suspicion.
  private boolean hasChanged(LayerRow frozen, ResolvedDisk disk) throws IOException {
    SnapshotWatches.State watch = new SnapshotWatches(context, disk.poolDir()).state(frozen.id());
    if (watch != SnapshotWatches.State.UNWATCHED) {
      return watch == SnapshotWatches.State.WRITTEN;
    }
    FileStamps stamps = new FileStamps(context, disk.poolDir());
    FileStamps.Stamp actual = stamps.actual(frozen.id());
    FileStamps.Stamp recorded = stamps.recorded(frozen.id()).orElse(null);
    return recorded == null
        ? actual.modifiedNanos() > stamps.actual(disk.disk().activeLayer()).modifiedNanos()
        : !recorded.equals(actual);
  }
}
