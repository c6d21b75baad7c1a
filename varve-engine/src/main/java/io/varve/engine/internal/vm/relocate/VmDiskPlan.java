// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.relocate;

import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.image.qcow2.format.VarveIdentity;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// One device of a VM and the disk that it becomes, as the journal stores it.
///
/// @param source the file that the device has, as the VM names it
/// @param active the new layer that the VM switches to
/// @param parent of that layer; null if it has none
/// @param mirrored the hypervisor copies `source` into that layer. Otherwise `source` becomes a
///   snapshot, and the layer starts empty
/// @param when that layer is created, in milliseconds since the epoch
/// @param layers the snapshots, each after its parent
/// @param base the layer of another disk that backs them all, or null; see [StoredBase]
/// @param baseFamily the family of that layer
record VmDiskPlan(
    String vm,
    String device,
    Path source,
    UUID disk,
    String name,
    UUID active,
    @Nullable UUID parent,
    boolean mirrored,
    long when,
    List<Frozen> layers,
    @Nullable UUID base,
    @Nullable UUID baseFamily) {
  /// A state of a source file and the snapshot that it becomes.
  ///
  /// @param internalId of a snapshot inside the file; null for the file's present state
  /// @param moved the file itself becomes the layer. Otherwise the layer is a copy
  record Frozen(
      UUID id,
      @Nullable UUID parent,
      Path file,
      @Nullable String internalId,
      boolean moved,
      String snapshot,
      UUID snapshotId,
      long when,
      String description) {}

  /// A family is named after its lowest layer.
  UUID family() {
    return baseFamily != null ? baseFamily : ids().getFirst();
  }

  /// All layers, each after its parent.
  List<UUID> ids() {
    return Stream.concat(layers.stream().map(Frozen::id), Stream.of(active)).toList();
  }

  List<Frozen> moved() {
    return layers.stream().filter(Frozen::moved).toList();
  }

  Frozen layer(UUID id) {
    return layers.stream().filter(layer -> layer.id.equals(id)).findFirst().orElseThrow();
  }

  Optional<Frozen> named(String snapshot) {
    return layers.stream().filter(layer -> layer.snapshot.equals(snapshot)).findFirst();
  }

  VarveIdentity identity(Frozen layer) {
    return VarveIdentity.active(layer.id, layer.parent, disk, name, layer.when)
        .asSnapshot(layer.snapshot, layer.snapshotId, layer.when);
  }

  Handover handover(Context context, PoolDirectory poolDir) {
    return new Handover(
        context,
        poolDir,
        family(),
        new Handover.Device(vm, device, source, poolDir.file(PoolDirectory.fileName(active))));
  }
}
