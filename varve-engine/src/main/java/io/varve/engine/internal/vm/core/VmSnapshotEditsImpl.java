// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.DiskAddress;
import io.varve.engine.InvalidRequestException;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.catalog.DeletedRow;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.access.machine.VmDisks;
import io.varve.engine.internal.disk.snapshot.SnapshotsImpl;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.state.StateRecord;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.internal.vm.core.VmSnapshot.Member;
import io.varve.engine.model.HoldView;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.view.NameWithId;
import io.varve.engine.view.VmSnapshotEdits;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Implements [VmSnapshotEdits].
public record VmSnapshotEditsImpl(
    Context context, VmDisks disks, VmSnapshots vmSnapshots, SnapshotsImpl snapshots)
    implements VmSnapshotEdits {
  /// The VM that an address names, with its recorded disks.
  private record Subject(String vm, List<ResolvedDisk> disks) {}

  private Optional<Subject> subject(DiskAddress address) throws IOException {
    RegisteredVm vm =
        address.pool() == null
            ? new VmCatalog(context).findListed(address.disk()).orElse(null)
            : null;
    return vm == null
        ? Optional.empty()
        : Optional.of(new Subject(vm.name(), disks.recordedDisks(vm)));
  }

  private Optional<VmSnapshot> find(DiskAddress address) {
    return Problems.guard(() -> {
      Subject subject = subject(address).orElse(null);
      NameWithId wanted = NameWithId.parse(Resolver.snapshotName(address));
      VmSnapshot found =
          subject == null
              ? null
              : vmSnapshots.find(subject.vm, subject.disks, wanted.name()).orElse(null);
      if (subject == null
          || found == null
          || found.members().stream().noneMatch(member -> wanted.accepts(member.id()))) {
        return Optional.empty();
      }
      if (!found.missing().isEmpty()) {
        new VmCatalog(context).requirePools(subject.vm);
      }
      requireUnambiguous(address, found);
      return Optional.of(found);
    });
  }

  /// A disk of another VM, or of none, may have the VM's name and such a snapshot too.
  private void requireUnambiguous(DiskAddress address, VmSnapshot snapshot) throws IOException {
    ResolvedDisk namesake;
    try {
      namesake = new Resolver(context).disk(address.diskOnly());
    } catch (NotFoundException | InvalidRequestException _) {
      // The name by itself selects no disk.
      return;
    }
    if (snapshot.on(namesake).isEmpty() && vmSnapshots.has(namesake, snapshot.name())) {
      throw new InvalidRequestException(
          ProblemCode.AMBIGUOUS_DISK,
          "'%s' is a snapshot of VM '%s', and another one of disk %s"
              .formatted(address, address.disk(), namesake.address()),
          ("For the disk, write %s@%s. For the VM, first rename the disk's: varve snapshot rename"
                  + " %1$s@%2$s NEW-NAME")
              .formatted(namesake.address(), snapshot.name()));
    }
  }

  @Override
  public List<DiskAddress> members(DiskAddress snapshot) {
    return find(snapshot).stream()
        .flatMap(found -> found.members().stream())
        .map(Member::address)
        .toList();
  }

  private static List<DiskAddress> withIds(List<Member> members) {
    return members.stream().map(each -> withId(each.disk(), each.name(), each.id())).toList();
  }

  private static DiskAddress withId(ResolvedDisk disk, String name, UUID id) {
    return DiskAddress.parseDisk(disk.address()).at(name + "#" + id);
  }

  private List<DiskAddress> selection(DiskAddress snapshot) {
    return find(snapshot).map(found -> withIds(found.members())).orElse(List.of(snapshot));
  }

  @Override
  public SnapshotView rename(DiskAddress snapshot, String newName) {
    VmSnapshot found = find(snapshot).orElse(null);
    if (found == null) {
      return snapshots.rename(snapshot, newName);
    }
    List<Member> others =
        found.members().stream().filter(member -> !member.name().equals(newName)).toList();
    if (others.isEmpty() || !found.name().equals(newName)) {
      requireFree(snapshot, newName);
    }
    // The first member gives the name, so the snapshot keeps the old one until it is finished.
    snapshots.rename(withIds(others).reversed(), newName);
    return snapshots.show(found.members().getFirst().address().diskOnly().at(newName));
  }

  private void requireFree(DiskAddress snapshot, String name) {
    Problems.guard(() -> {
      Subject subject = subject(snapshot).orElseThrow();
      vmSnapshots.requireFree(subject.vm, subject.disks, name);
      return true;
    });
  }

  @Override
  public HoldView hold(DiskAddress snapshot, String holder, String reason) {
    return snapshots.hold(selection(snapshot), holder, reason).getFirst();
  }

  @Override
  public SnapshotView release(DiskAddress snapshot) {
    return snapshots.show(snapshots.release(selection(snapshot)).getFirst());
  }

  @Override
  public SnapshotView undelete(DiskAddress snapshot, @Nullable String newName) {
    List<DiskAddress> deleted = Problems.guard(() -> deletedMembers(snapshot));
    return snapshots.undelete(deleted.isEmpty() ? List.of(snapshot) : deleted, newName).getFirst();
  }

  /// The recoverable members of the VM's deleted snapshot that has the most time left.
  private List<DiskAddress> deletedMembers(DiskAddress address) throws IOException {
    NameWithId wanted = NameWithId.parse(Resolver.snapshotName(address));
    Subject subject = subject(address).orElse(null);
    if (subject == null) {
      return List.of();
    }
    Map<UUID, SavedVmState> byMember = vmSnapshots.byMember();
    SavedVmState state =
        subject.disks.stream()
            .flatMap(disk -> deleted(disk).stream())
            .filter(row -> row.name().equals(wanted.name()) && wanted.accepts(row.snapshot()))
            .max(Comparator.comparingLong(DeletedRow::untilMillis))
            .map(row -> byMember.get(row.snapshot()))
            .orElse(null);
    if (state == null) {
      return List.of();
    }
    new VmCatalog(context).requirePools(subject.vm);
    List<DiskAddress> members = new ArrayList<>();
    for (StateRecord.Member member : state.record().disks()) {
      VmSnapshotResolver.diskOf(context, member)
          .ifPresent(disk ->
              deleted(disk).stream()
                  .filter(row -> row.snapshot().equals(member.snapshot()))
                  .forEach(row -> members.add(withId(disk, row.name(), row.snapshot()))));
    }
    return members;
  }

  private List<DeletedRow> deleted(ResolvedDisk disk) {
    return context.read(tx ->
        tx.deletedSnapshots(disk.disk().pool()).stream()
            .filter(row ->
                tx.layer(row.layer()).filter(it -> it.disk().equals(disk.disk().id())).isPresent())
            .toList());
  }
}
