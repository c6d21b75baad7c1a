// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.CancelledException;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/// The snapshots that Varve takes only to clone a VM's current state. One is reused while the VM is
/// unchanged, and is deleted once it has no clones.
public record CloneSnapshots(Context context, VmRollbacksImpl rollbacks) {

  /// The name of the VM's newest snapshot if it was taken only for clones; otherwise null.
  @Nullable String newest(RegisteredVm vm, List<ResolvedDisk> disks) {
    DiskRow first = disks.getFirst().disk();
    return vm.isMirrored()
        ? null
        : context
            .read(tx ->
                tx.disk(first.id())
                    .map(disk -> Layers.require(tx, disk.activeLayer()).parent())
                    .flatMap(tx::snapshotOfLayer)
                    .filter(
                        row -> row.disk().equals(first.id()) && isDedicated(tx, first.pool(), row)))
            .map(SnapshotRow::name)
            .orElse(null);
  }

  boolean equalsVm(String vm, String snapshot) throws IOException {
    return rollbacks.undo().equalsSnapshot(rollbacks.disks().of(vm), snapshot);
  }

  private static boolean isDedicated(CatalogTx tx, UUID pool, SnapshotRow row) {
    return RemarkRow.isFrom(tx, pool, row, RemarkRow.Origin.VM_CLONE);
  }

  void dedicate(String vm, String snapshot) throws IOException {
    List<VmSnapshot.Member> members = members(vm, snapshot);
    RemarkRow.Mark mark = new RemarkRow.Mark(RemarkRow.Origin.VM_CLONE, snapshot, null, 0, "");
    context.write(tx ->
        members.forEach(member ->
            RemarkRow.of(tx, member.disk().disk(), member.id())
                .withMark(mark)
                .store(tx, member.disk().disk().pool())));
  }

  private List<VmSnapshot.Member> members(String vm, String snapshot) throws IOException {
    return rollbacks
        .snapshots()
        .find(vm, rollbacks.disks().look(vm).found(), snapshot)
        .map(VmSnapshot::members)
        .orElse(List.of());
  }

  /// See [io.varve.engine.view.CloneUpkeep#deleteUnusedSnapshots].
  List<UUID> deleteUnused(VmDeletes deletes) throws IOException {
    Set<Map.Entry<String, String>> unused = new LinkedHashSet<>();
    for (PoolRow pool : context.respondingPools()) {
      for (SnapshotRow row : unusedIn(pool)) {
        new CloneOrigins(context, rollbacks.connector().catalog())
            .owner(row.disk())
            .ifPresent(vm -> unused.add(Map.entry(vm.name(), row.name())));
      }
    }
    List<UUID> jobs = new ArrayList<>();
    for (Map.Entry<String, String> each : unused) {
      try {
        jobs.addAll(Problems.guard(() -> delete(deletes, each.getKey(), each.getValue())));
      } catch (CancelledException e) {
        throw e;
      } catch (VarveException e) {
        context.warn(
            "%s@%s has no clones left, and upkeep will try to delete it"
                .formatted(each.getKey(), each.getValue()),
            e);
      }
    }
    return jobs;
  }

  private List<SnapshotRow> unusedIn(PoolRow pool) {
    // Upkeep and the status report a pool that is missing.
    if (new PoolDirectory(pool).isAbsent()) {
      return List.of();
    }
    return context.read(tx ->
        RemarkRow.ROWS.in(tx, pool.id()).list().stream()
            .filter(remark -> remark.mark().origin() == RemarkRow.Origin.VM_CLONE)
            .flatMap(remark -> tx.snapshot(remark.disk(), remark.mark().name()).stream())
            .filter(row -> isUnused(tx, pool.id(), row))
            .toList());
  }

  private static boolean isUnused(CatalogTx tx, UUID pool, SnapshotRow row) {
    return isDedicated(tx, pool, row)
        && tx.hold(row.id()).isEmpty()
        && tx.children(row.layer()).stream().allMatch(child -> child.disk().equals(row.disk()));
  }

  /// Checks again under the locks, which a new clone needs too.
  private List<UUID> delete(VmDeletes deletes, String vm, String snapshot) throws IOException {
    if (isBeingCloned(snapshot)) {
      return List.of();
    }
    Predicate<List<VmSnapshot.Member>> unused =
        members ->
            !isBeingCloned(snapshot)
                && context.read(tx ->
                    members.stream()
                        .allMatch(member ->
                            tx.snapshot(member.disk().disk().id(), member.name())
                                .filter(row -> isUnused(tx, member.disk().disk().pool(), row))
                                .isPresent()));
    try {
      return deletes.deleteState(vm, snapshot, Duration.ZERO, unused).values().stream()
          .flatMap(outcome -> outcome.jobs().stream())
          .toList();
    } catch (NotFoundException e) {
      // The delete of another clone was faster.
      if (e.code() == ProblemCode.SNAPSHOT_NOT_FOUND) {
        return List.of();
      }
      throw e;
    }
  }

  private boolean isBeingCloned(String snapshot) {
    return context.respondingPools().stream()
        .filter(pool -> !new PoolDirectory(pool).isAbsent())
        .flatMap(pool -> context.read(tx -> tx.intents(pool.id())).stream())
        .anyMatch(row ->
            row.verb().equals(CloneVm.NAME)
                && snapshot.equals(Args.decode(row.args()).textOrNull("snapshot")));
  }
}
