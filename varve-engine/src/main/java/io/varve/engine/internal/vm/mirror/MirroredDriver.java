// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.mirror;

import io.varve.engine.DiskAddress;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.lifecycle.ScheduleRunRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.VmView;
import io.varve.engine.view.Mirrors;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/// For a VM whose snapshots pull its disks into mirrors (ADR 62).
final class MirroredDriver implements InPlaceDriver {
  @Override
  public Optional<PoolDirectory> pool(Context context, String name) {
    return Optional.of(new Resolver(context).pool(name));
  }

  @Override
  public Mirrors.@Nullable Space space(
      MirrorDisks mirrors,
      VmSession session,
      List<Mirrors.Disk> planned,
      @Nullable RegisteredVm known)
      throws IOException {
    Resolver resolver = new Resolver(mirrors.context());
    List<Mirrors.Disk> added =
        planned.stream()
            .filter(disk -> !Placeholder.is(disk.device()))
            .filter(disk ->
                resolver.idOf(disk.mirror()).isEmpty()
                    || !mirrors.hasSnapshot(resolver.disk(DiskAddress.parseDisk(disk.mirror()))))
            .toList();
    if (added.isEmpty()) {
      return null;
    }
    List<String> unknown = new ArrayList<>();
    long bytes =
        MirrorSources.estimateData(
            session, added.stream().map(Mirrors.Disk::device).toList(), unknown);
    String pool = Objects.requireNonNull(DiskAddress.parseDisk(added.getFirst().mirror()).pool());
    MirrorSpace space = mirrors.space(session.name(), resolver.pool(pool));
    List<String> devices = Placeholder.others(planned.stream().map(Mirrors.Disk::device).toList());
    return new Mirrors.Space(
        bytes,
        unknown,
        Math.max(0, space.available()),
        space.usable(),
        session.vm().backup().scratch(devices, space.forScratch()));
  }

  @Override
  public void create(
      MirrorDisks mirrors, VmSession session, List<Mirrors.Disk> planned, boolean switched)
      throws IOException {
    mirrors.create(session, planned, false);
    if (switched) {
      // Mirrors that were records have no data until their first snapshot, which is thus due.
      for (ResolvedDisk mirror : mirrors.of(session.name()).values()) {
        mirrors
            .context()
            .write(
                tx -> ScheduleRunRow.ROWS.in(tx, mirror.disk().pool()).delete(mirror.disk().id()));
      }
    }
  }

  @Override
  public void requireSnapshots(RegisteredVm vm) {
    // The pull checks the disks.
  }

  @Override
  public String describeDisk(String address) {
    return "the disk whose mirror is " + address;
  }

  @Override
  public String groupObstacle() {
    return "its disks are left in place, and only mirrored in a pool";
  }

  @Override
  public void requireTakeOver(VmConnector connector, RegisteredVm vm, String action)
      throws IOException {
    if (MirrorRelease.hasDomain(connector, vm)) {
      vm.requireOwned(
          action + " while its domain exists",
          "'varve vm revert' writes a snapshot of one VM back to them.");
    }
  }

  @Override
  public boolean isAdoptedThroughMirrors(MirrorDisks mirrors, RegisteredVm vm) {
    return true;
  }

  @Override
  public long bytesToAdopt(VmSession session, String device) {
    return 0;
  }

  @Override
  public void imageWritten(MirrorDisks mirrors, ResolvedDisk disk, long size) {
    // The mirror gets its size from its revert to the restored snapshot.
  }

  @Override
  public List<String> records(Supplier<VmView> vm) {
    return List.of();
  }

  @Override
  public @Nullable Duration grace(Context context, ResolvedDisk disk, @Nullable Duration usual) {
    return usual;
  }

  /// Earlier releases stored bitmaps in the images, where they outlast QEMU.
  @Override
  public boolean mayHaveBitmaps(VmSession session) {
    return true;
  }

  @Override
  public void tidy(MirrorDisks mirrors, RegisteredVm vm, VmSession session) throws IOException {
    if (mirrors.of(vm.name()).values().stream()
        .anyMatch(each -> mirrors.row(each).layer() == null)) {
      mirrors.release().discardPartial(vm);
    }
    if (Objects.requireNonNull(vm.mirrors()).bitmaps()) {
      session.vm().backup().removeStaleBitmaps(Objects.requireNonNull(vm.vmId()));
    }
  }
}
