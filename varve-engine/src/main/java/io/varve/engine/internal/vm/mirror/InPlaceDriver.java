// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.mirror;

import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.VmView;
import io.varve.engine.view.Mirrors;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/// What the engine does differently for the two kinds of VM whose disks stay in place: those with
/// mirrors, and those with direct backups. Implementations have no state, and take no lock.
public sealed interface InPlaceDriver permits MirroredDriver, DirectDriver {
  static InPlaceDriver of(Mirrors.Settings settings) {
    return settings.direct() ? new DirectDriver() : new MirroredDriver();
  }

  /// @param vm its disks stay in place
  static InPlaceDriver of(RegisteredVm vm) {
    return of(Objects.requireNonNull(vm.mirrors()));
  }

  /// The pool for new disks; empty if it may be created after the plan, and is missing.
  Optional<PoolDirectory> pool(Context context, String name);

  /// What the first read of these disks needs; null if that is over.
  ///
  /// @param known null for a domain that is not registered
  Mirrors.@Nullable Space space(
      MirrorDisks mirrors,
      VmSession session,
      List<Mirrors.Disk> planned,
      @Nullable RegisteredVm known)
      throws IOException;

  /// Creates the missing disks, and records the planned ones as the VM's.
  ///
  /// @param switched the VM has had the other driver until now
  void create(MirrorDisks mirrors, VmSession session, List<Mirrors.Disk> planned, boolean switched)
      throws IOException;

  /// @throws RefusedException if the VM cannot have a snapshot in its pool
  void requireSnapshots(RegisteredVm vm);

  /// Names the disk of the VM that has this address in the pool.
  String describeDisk(String address);

  /// Why the VM cannot be in a group snapshot.
  String groupObstacle();

  /// @throws RefusedException if the VM cannot continue on its disks in the pool
  void requireTakeOver(VmConnector connector, RegisteredVm vm, String action) throws IOException;

  /// True if an adoption continues on the VM's disks in the pool, and not on its images.
  boolean isAdoptedThroughMirrors(MirrorDisks mirrors, RegisteredVm vm) throws IOException;

  /// An estimate of what such an adoption copies of a disk.
  long bytesToAdopt(VmSession session, String device) throws IOException;

  /// Updates a disk in the pool after a restore has written its image.
  void imageWritten(MirrorDisks mirrors, ResolvedDisk disk, long size) throws IOException;

  /// The disks of the VM in the pool that only represent it, and have no data of their own.
  List<String> records(Supplier<VmView> vm);

  /// How long a deleted disk stays in the trash.
  @Nullable Duration grace(Context context, ResolvedDisk disk, @Nullable Duration usual);

  /// False if no bitmap of the VM can exist in its present state.
  boolean mayHaveBitmaps(VmSession session) throws IOException;

  /// Discards what earlier reads have left. The caller has the VM's lock.
  void tidy(MirrorDisks mirrors, RegisteredVm vm, VmSession session) throws IOException;
}
