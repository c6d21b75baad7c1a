// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.row.FieldReader;
import io.varve.engine.internal.store.row.RowType;
import io.varve.engine.internal.store.state.StateFolder;
import io.varve.engine.internal.store.state.StateRecord;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.vm.core.VmSnapshot.Member;
import io.varve.engine.model.Consistency;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Recognizes snapshots of all disks of a VM that were taken together, but have no record.
///
/// - Those of earlier versions, and those that came with imported disks, get a record once. Later
///   snapshots of single disks are never combined.
/// - Other programs can take compute snapshots at any time, so these are recognized on each use.
record UnrecordedSnapshots(Context context) {
  /// One operation dates its disks within milliseconds. Two commands are further apart.
  private static final Duration ONE_OPERATION = Duration.ofMillis(250);

  /// For a domain that is off, libvirt runs qemu-img on one disk after the other.
  private static final Duration ONE_FOREIGN_OPERATION = Duration.ofSeconds(5);

  /// Marks a disk whose snapshots have been given their records.
  private static final RowType<UUID> RECORDED =
      RowType.<UUID>of("vm-records", disk -> disk, (disk, out) -> out.id(disk), FieldReader::id)
          .ownedBy(disk -> disk);

  /// True if [#record] has run for all these disks.
  boolean isDone(List<ResolvedDisk> disks) {
    return context.read(tx ->
        disks.stream()
            .allMatch(
                disk -> RECORDED.in(tx, disk.disk().pool()).get(disk.disk().id()).isPresent()));
  }

  /// @param snapshots those of all the disks, in the disks' order
  /// @param recorded the ids of the snapshots that have a record
  List<VmSnapshot> find(List<ResolvedDisk> disks, List<Member> snapshots, Set<UUID> recorded) {
    Map<String, List<Member>> byName = new LinkedHashMap<>();
    for (Member snapshot : snapshots) {
      if (!recorded.contains(snapshot.id())) {
        byName.computeIfAbsent(snapshot.name(), _ -> new ArrayList<>()).add(snapshot);
      }
    }
    return byName.values().stream()
        .filter(members ->
            members.size() == disks.size()
                && members.stream().map(Member::disk).distinct().count() == disks.size())
        .filter(members ->
            areForeign(members)
                ? areWithin(members, ONE_FOREIGN_OPERATION)
                : areWithin(members, ONE_OPERATION) && !isDone(disks))
        .map(members -> new VmSnapshot(null, members, List.of()))
        .toList();
  }

  private static boolean areForeign(List<Member> members) {
    return members.stream().allMatch(Member::foreign);
  }

  private static boolean areWithin(List<Member> members, Duration limit) {
    List<Instant> times = members.stream().map(Member::taken).toList();
    return Duration.between(Collections.min(times), Collections.max(times)).compareTo(limit) <= 0;
  }

  /// Writes the records, and then marks the disks. Repeating it completes an interrupted run. It
  /// needs no lock, because a record's id follows from its first member.
  ///
  /// @param found the result of [#find]
  void record(
      String vm, @Nullable UUID vmId, List<ResolvedDisk> disks, Collection<VmSnapshot> found)
      throws IOException {
    for (VmSnapshot snapshot : found) {
      if (!areForeign(snapshot.members())) {
        context.step("vm-records", "record");
        StateRecord record = recordOf(vm, vmId, snapshot);
        ResolvedDisk first = snapshot.members().getFirst().disk();
        StateFolder folder = StateFolder.of(context, first.poolDir());
        context
            .locks()
            .withAnyFence(
                first.poolDir(),
                fence -> folder.install(fence, record, Map.of(), List.of(), false));
      }
    }
    for (ResolvedDisk disk : disks) {
      context.write(tx -> RECORDED.in(tx, disk.disk().pool()).put(disk.disk().id()));
    }
  }

  private static StateRecord recordOf(String vm, @Nullable UUID vmId, VmSnapshot snapshot) {
    Member first = snapshot.members().getFirst();
    return new StateRecord(
        UUID.nameUUIDFromBytes(first.id().toString().getBytes(UTF_8)),
        vm,
        first.name(),
        first.taken().toEpochMilli(),
        Consistency.CRASH,
        Consistency.CRASH,
        null,
        snapshot.members().stream()
            .map(each ->
                new StateRecord.Member(
                    each.disk().disk().pool(), each.disk().disk().id(), each.id(), ""))
            .toList(),
        List.of(),
        vmId);
  }
}
