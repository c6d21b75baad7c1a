// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.mirror;

import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.VmDiskView;
import io.varve.engine.model.VmView;
import io.varve.engine.view.Mirrors;
import io.varve.engine.vm.VmBackup;
import io.varve.engine.vm.VmState;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/// For a VM whose disks are read straight into repositories. Its disks in the pool are only records
/// (ADR 77).
final class DirectDriver implements InPlaceDriver {
  @Override
  public Optional<PoolDirectory> pool(Context context, String name) {
    return context.read(tx -> tx.pool(name)).map(_ -> new Resolver(context).pool(name));
  }

  /// The pool needs none of it. Null unless the VM is new.
  @Override
  public Mirrors.@Nullable Space space(
      MirrorDisks mirrors,
      VmSession session,
      List<Mirrors.Disk> planned,
      @Nullable RegisteredVm known)
      throws IOException {
    List<String> devices = Placeholder.others(planned.stream().map(Mirrors.Disk::device).toList());
    if (devices.isEmpty() || (known != null && known.isMirrored())) {
      return null;
    }
    List<String> unknown = new ArrayList<>();
    long bytes = MirrorSources.estimateData(session, devices, unknown);
    VmBackup.Scratch scratch =
        session
            .vm()
            .backup()
            .scratch(devices, mirrors.scratchOfDirect(mirrors.context().config().home()));
    return new Mirrors.Space(bytes, unknown, Long.MAX_VALUE, Long.MAX_VALUE, scratch);
  }

  @Override
  public void create(
      MirrorDisks mirrors, VmSession session, List<Mirrors.Disk> planned, boolean switched)
      throws IOException {
    mirrors.create(session, planned, true);
  }

  @Override
  public void requireSnapshots(RegisteredVm vm) {
    throw new RefusedException(
        ProblemCode.VM_REFUSED,
        "VM '%s' is backed up directly, so its snapshots exist only in repositories"
            .formatted(vm.name()),
        "Back it up: varve backup create %s REPO. For replicas in a pool, give it mirrors: varve vm protect %1$s --no-direct"
            .formatted(vm.name()));
  }

  @Override
  public String describeDisk(String address) {
    return "the disk " + DiskAddress.parseDisk(address).disk();
  }

  @Override
  public String groupObstacle() {
    return "its disks are left in place, and backed up directly";
  }

  @Override
  public void requireTakeOver(VmConnector connector, RegisteredVm vm, String action) {
    throw new RefusedException(
        ProblemCode.VM_REFUSED,
        "VM '%s' is backed up directly, and has no disks in a pool, so Varve cannot %s"
            .formatted(vm.name(), action),
        "Restore it from a backup: varve vm restore repo::NAME/%s --replace".formatted(vm.name()));
  }

  /// Only if it still has snapshots from its time with mirrors.
  @Override
  public boolean isAdoptedThroughMirrors(MirrorDisks mirrors, RegisteredVm vm) throws IOException {
    return mirrors.all(vm.name()).stream().anyMatch(mirrors::hasSnapshot);
  }

  @Override
  public long bytesToAdopt(VmSession session, String device) throws IOException {
    return session.vm().backup().estimateData(device);
  }

  @Override
  public void imageWritten(MirrorDisks mirrors, ResolvedDisk disk, long size) throws IOException {
    mirrors.resize(disk, size);
  }

  @Override
  public List<String> records(Supplier<VmView> vm) {
    return vm.get().disks().stream().map(VmDiskView::disk).filter(Objects::nonNull).toList();
  }

  /// An undelete would turn a record into a disk of zeros.
  @Override
  public @Nullable Duration grace(Context context, ResolvedDisk disk, @Nullable Duration usual) {
    return context.read(tx -> tx.snapshots(disk.disk().id())).isEmpty() ? Duration.ZERO : usual;
  }

  @Override
  public boolean mayHaveBitmaps(VmSession session) throws IOException {
    return session.vm().state() != VmState.OFF;
  }

  @Override
  public void tidy(MirrorDisks mirrors, RegisteredVm vm, VmSession session) {
    // Its reads write nothing to the pool, and its bitmaps end with QEMU.
  }
}
