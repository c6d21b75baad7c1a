// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.schedule;

import io.varve.engine.Clones;
import io.varve.engine.DiskAddress;
import io.varve.engine.Disks;
import io.varve.engine.Snapshots;
import io.varve.engine.Vms;
import io.varve.engine.internal.access.guard.NextStartGuard;
import io.varve.engine.internal.store.lifecycle.PendingRemark;
import io.varve.engine.internal.vm.core.VmGroupsImpl;
import io.varve.engine.internal.vm.mirror.MirrorUpkeep;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.model.VmSnapshotOutcome;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.model.VmView;
import io.varve.engine.recovery.Verifications;
import io.varve.engine.view.VmTrash;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.function.Function;
import java.util.function.Supplier;

/// The services that schedules and replication are built on.
///
/// @param listedVm the entry of one VM in [Vms#list], which uses the host view
/// @param undoSnapshots see [io.varve.engine.view.DiskRollbacks#undoSnapshots]
public record EngineServices(
    Disks disks,
    Snapshots snapshots,
    Clones clones,
    Vms vms,
    VmTrash vmTrash,
    Function<String, VmView> listedVm,
    SnapshotLister snapshotLister,
    Function<DiskAddress, Set<UUID>> undoSnapshots,
    DiskSnapshotter diskSnapshotter,
    VmSnapshotter vmSnapshotter,
    VmGroupsImpl groups,
    DefinitionEdits edits,
    NextStartGuard nextStart,
    MirrorUpkeep mirrors,
    Supplier<Verifications> bootTests) {
  /// Like [Snapshots#list], but fails if the disk's image is unreadable.
  @FunctionalInterface
  public interface SnapshotLister {
    List<SnapshotView> listComplete(DiskAddress disk);
  }

  /// Like [Snapshots#create], with any remark.
  @FunctionalInterface
  public interface DiskSnapshotter {
    SnapshotView take(DiskAddress disk, String name, SnapshotKindChoice kind, PendingRemark remark);
  }

  /// Like [Vms#snapshot], with any remark.
  @FunctionalInterface
  public interface VmSnapshotter {
    VmSnapshotOutcome take(
        String vm,
        String name,
        VmSnapshotSpec spec,
        Set<DiskAddress> excluded,
        PendingRemark remark);
  }
}
