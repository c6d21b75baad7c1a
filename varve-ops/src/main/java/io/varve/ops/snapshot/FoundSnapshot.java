// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.snapshot;

import io.varve.api.snapshot.Remark;
import io.varve.engine.Varve;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.model.VmView;
import io.varve.ops.disk.DiskResults;
import io.varve.ops.machine.VmResults;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// A snapshot that a pattern matches.
///
/// @param vm the VM of its disk, if that has several disks and the snapshot is part of one of its
///   own
record FoundSnapshot(SnapshotView view, @Nullable String vm, Remark remark, boolean held) {
  /// `POOL/DISK@NAME`.
  String address() {
    return view.disk() + "@" + view.name();
  }

  /// The snapshots that match any of the patterns, or all if there are none.
  ///
  /// @param pool null for all pools
  static List<FoundSnapshot> all(Varve varve, @Nullable String pool, List<String> patterns) {
    List<SnapshotPattern> wanted = patterns.stream().map(SnapshotPattern::new).toList();
    List<VmView> vms = varve.vms().list();
    List<FoundSnapshot> found = new ArrayList<>();
    for (DiskView disk : varve.disks().list(null)) {
      if (disk.snapshots() == 0 || (pool != null && !pool.equals(disk.pool()))) {
        continue;
      }
      List<VmView> own =
          vms.stream().filter(vm -> VmResults.disksInPools(vm).contains(disk.address())).toList();
      List<String> names = own.stream().map(VmView::name).toList();
      List<SnapshotView> views =
          varve.snapshots().list(DiskResults.address(disk)).stream()
              .filter(view ->
                  wanted.isEmpty()
                      || wanted.stream()
                          .anyMatch(pattern ->
                              pattern.matches(disk.pool(), disk.name(), view.name(), names)))
              .toList();
      if (!views.isEmpty()) {
        SnapshotLabels labels = new SnapshotLabels(varve, disk.address());
        for (SnapshotView view : views) {
          found.add(
              new FoundSnapshot(
                  view,
                  vmWith(own, view.id()),
                  labels.remark(view.id()),
                  labels.hold(view.disk() + "@" + view.name()) != null));
        }
      }
    }
    return found;
  }

  private static @Nullable String vmWith(List<VmView> vms, UUID snapshot) {
    return vms.stream()
        .filter(vm -> VmResults.disksInPools(vm).size() > 1)
        .filter(
            vm -> vm.snapshots().stream().anyMatch(state -> state.ids().containsValue(snapshot)))
        .map(VmView::name)
        .findFirst()
        .orElse(null);
  }
}
