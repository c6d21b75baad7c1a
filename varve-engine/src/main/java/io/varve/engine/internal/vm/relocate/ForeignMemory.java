// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.relocate;

import io.varve.engine.internal.store.state.StateFolder;
import io.varve.engine.internal.store.state.StateRecord;
import io.varve.engine.vm.VmStorage;
import io.varve.image.qcow2.InternalSnapshot;
import io.varve.image.qcow2.Qcow2Layer;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;

/// The saved memory of one of libvirt's snapshots, which an adoption keeps.
///
/// @param layers the snapshots that the adoption makes of its disks
/// @param content writes it as a save image, while the [VmScan] is open
record ForeignMemory(
    VmStorage.Snapshot record,
    Map<VmDiskPlan, VmDiskPlan.Frozen> layers,
    long bytes,
    StateFolder.Content content) {
  /// Empty unless the memory exists, and all disks that the guest could write to are adopted as
  /// they were then. A guest that resumed on other contents would corrupt its file systems.
  static Optional<ForeignMemory> of(
      VmStorage.Snapshot record,
      ForeignSnapshots foreign,
      List<VmScan.Item> items,
      VmStorage storage)
      throws IOException {
    String definition = record.definition();
    if (!record.memory() || !record.whole() || definition == null || record.disks().isEmpty()) {
      return Optional.empty();
    }
    Map<VmDiskPlan, VmDiskPlan.Frozen> layers = new LinkedHashMap<>();
    Optional<ForeignMemory> inside = Optional.empty();
    for (VmStorage.Member member : record.disks()) {
      VmScan.Item item =
          items.stream()
              .filter(each -> each.plan().device().equals(member.device()))
              .findFirst()
              .orElse(null);
      VmDiskPlan.Frozen layer =
          item == null ? null : item.plan().named(foreign.nameOf(record)).orElse(null);
      if (item == null || layer == null) {
        return Optional.empty();
      }
      layers.put(item.plan(), layer);
      SourceImage image = item.tree().image(layer.file());
      if (layer.internalId() == null && !isUnchanged(item.tree(), image, record, member, foreign)) {
        return Optional.empty();
      }
      for (InternalSnapshot snapshot : image.internalSnapshots()) {
        if (snapshot.id().equals(layer.internalId()) && snapshot.vmStateSize() > 0) {
          Qcow2Layer qcow2 = Objects.requireNonNull(image.qcow2());
          StateFolder.Content content =
              out -> {
                out.write(storage.memoryHeader(definition));
                qcow2.snapshots().copyVmState(snapshot, out);
              };
          inside = Optional.of(new ForeignMemory(record, layers, snapshot.vmStateSize(), content));
        }
      }
    }

    Path file = record.memoryFile();
    if (file == null) {
      return inside;
    }
    // Within one second, libvirt's records do not show which snapshot wrote the file last.
    boolean overwritten =
        foreign.all().stream()
            .filter(other -> !other.equals(record) && file.equals(other.memoryFile()))
            .anyMatch(other -> !other.taken().isBefore(record.taken()));
    if (overwritten || !Files.isRegularFile(file)) {
      return Optional.empty();
    }
    StateFolder.Content content =
        out -> {
          try (InputStream in = Files.newInputStream(file)) {
            in.transferTo(out);
          }
        };
    return Optional.of(new ForeignMemory(record, layers, Files.size(file), content));
  }

  /// False if the file of an external snapshot has an overlay that libvirt did not put on it for
  /// that snapshot, which shows that a block commit has changed the file.
  private static boolean isUnchanged(
      SourceTree tree,
      SourceImage image,
      VmStorage.Snapshot record,
      VmStorage.Member member,
      ForeignSnapshots foreign)
      throws IOException {
    List<Path> successors = new ArrayList<>(member.overlays());
    foreign.all().stream()
        .filter(child -> record.name().equals(child.parent()))
        .flatMap(child -> child.disks().stream())
        .filter(each -> each.device().equals(member.device()))
        .forEach(each -> Optional.ofNullable(each.file()).ifPresent(successors::add));
    for (SourceImage overlay : tree.images()) {
      if (image.equals(overlay.base()) && !isAmong(overlay.file(), successors)) {
        return false;
      }
    }
    return true;
  }

  private static boolean isAmong(Path file, List<Path> files) throws IOException {
    for (Path other : files) {
      if (Files.exists(other) && Files.isSameFile(file, other)) {
        return true;
      }
    }
    return false;
  }

  List<StateRecord.Member> members(UUID pool) {
    return layers.entrySet().stream()
        .map(each ->
            new StateRecord.Member(
                pool, each.getKey().disk(), each.getValue().snapshotId(), each.getKey().device()))
        .toList();
  }
}
