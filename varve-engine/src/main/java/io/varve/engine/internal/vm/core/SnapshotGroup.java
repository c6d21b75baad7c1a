// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.BusyException;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.access.machine.GuestMarker;
import io.varve.engine.internal.access.machine.Machine;
import io.varve.engine.internal.store.journal.Intent;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.journal.StepListOperation;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.internal.store.lifecycle.ScheduleRunRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.row.RowTable;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;

/// The journal entries of a group snapshot, which make it all or none.
///
/// Each VM's snapshot is an operation with its own intents. These entries, one for each VM, belong
/// to a family without disks, and one transaction deletes them when all VMs have the snapshot.
/// Until then, recovery releases the guests and deletes the snapshots that name the group.
final class SnapshotGroup extends StepListOperation<SnapshotGroup.Member> {
  static final String NAME = "vm-group-snapshot";

  /// @param id of the group snapshot
  /// @param address of the guest
  record Member(UUID id, String vm, String address, String snapshot, List<UUID> disks) {}

  private final VmDeletes deletes;

  SnapshotGroup(Context context, Journal journal, VmDeletes deletes) {
    super(NAME, Member.class, context, journal);
    this.deletes = deletes;
  }

  @Override
  public boolean makesFamily() {
    return true;
  }

  @Override
  public boolean reachesOut() {
    return true;
  }

  @Override
  public boolean locksOtherFamilies() {
    return true;
  }

  /// Journals the snapshot in one of its pools, and runs the work that takes it.
  void run(UUID id, List<Machine> machines, String snapshot, Steps.Work work) throws IOException {
    PoolDirectory poolDir = machines.getFirst().found().getFirst().poolDir();
    poolDir.requirePresent();
    context.rows().requireWritable(poolDir);
    List<Journal.Part> parts = new ArrayList<>();
    for (Machine vm : machines) {
      List<UUID> disks = vm.found().stream().map(disk -> disk.disk().id()).toList();
      parts.add(part(poolDir, id, new Member(id, vm.name(), vm.guestAddress(), snapshot, disks)));
    }
    try (PoolLocks.Held _ = context.locks().exclusive(poolDir, id)) {
      runAll(this, parts, steps -> steps.step(null, work));
    }
  }

  @Override
  protected void list(Steps steps, Member member) {
    if (steps.recovering()) {
      steps.step(null, () -> rollBack(member, steps.crashed()));
    }
    steps.commit(_ -> {});
  }

  /// Reports any failure as busy, for the reason that [CloneVm#recover] gives.
  @Override
  public void recover(PoolDirectory poolDir, Intent intent, boolean crashed) throws IOException {
    try {
      super.recover(poolDir, intent, crashed);
    } catch (IOException | VarveException e) {
      VarveException why = Problems.of(e);
      throw new BusyException(
          ProblemCode.BUSY,
          "the group snapshot of VM '%s' is unfinished: %s"
              .formatted(intent.args().text("vm"), why.reason()),
          why.cure(),
          e);
    }
  }

  private void rollBack(Member member, boolean crashed) throws IOException {
    if (crashed) {
      GroupPause.releaseAbandoned(context);
    }
    List<ResolvedDisk> disks = DisksById.find(context, member.disks);
    if (disks.size() < member.disks.size() && context.rows().isRestricted()) {
      throw new BusyException(
          ProblemCode.BUSY,
          "the caller has no access to one of its pools",
          "Use a token that includes all pools of the VMs.");
    }
    if (disks.stream()
        .anyMatch(disk ->
            has(disk, member) || journal.hasIntents(disk.poolDir(), disk.disk().family()))) {
      // Locking the disks recovers their own snapshots.
      deletes
          .operations()
          .onDisks(
              disks.stream().map(disk -> DiskAddress.parse(disk.address())).toList(),
              found -> {
                for (ResolvedDisk disk : found) {
                  deleteSnapshot(disk, member);
                }
                return true;
              });
    }
    if (GuestMarker.isAbandoned(GroupPause.folder(context), member.address)) {
      throw GroupPause.stillHeld(member.vm);
    }
  }

  private boolean has(ResolvedDisk disk, Member member) {
    return deletes
        .states()
        .group(disk, member.snapshot)
        .filter(group -> group.id().equals(member.id))
        .isPresent();
  }

  /// Makes a scheduled snapshot due again, because its period would otherwise be skipped.
  private static void undoScheduleRun(CatalogTx tx, DiskRow disk, String snapshot) {
    Map<String, Instant> runs = new HashMap<>();
    for (SnapshotRow row : tx.snapshots(disk.id())) {
      Instant taken = RemarkRow.of(tx, disk, row.id()).mark().taken();
      if (taken != null) {
        runs.put(row.name(), taken);
      }
    }
    Instant undone = runs.remove(snapshot);
    if (undone != null) {
      RowTable<ScheduleRunRow> table = ScheduleRunRow.ROWS.in(tx, disk.pool());
      runs.values().stream()
          .filter(undone::isAfter)
          .max(Comparator.naturalOrder())
          .ifPresentOrElse(
              time -> table.put(new ScheduleRunRow(disk.id(), time)),
              () -> table.delete(disk.id()));
    }
  }

  /// A permanent refusal, such as a hold, only warns, so that the intent does not remain forever.
  private void deleteSnapshot(ResolvedDisk disk, Member member) throws IOException {
    if (!has(disk, member)) {
      return;
    }
    context.write(tx -> undoScheduleRun(tx, disk.disk(), member.snapshot));
    context.step(NAME, "delete-snapshot");
    DiskAddress snapshot = DiskAddress.parse(disk.address()).at(member.snapshot);
    try {
      deletes.snapshotDeletes().delete(disk, List.of(snapshot), Duration.ZERO);
    } catch (RefusedException e) {
      context.warn("%s is part of an incomplete group snapshot".formatted(snapshot), e);
    }
  }
}
