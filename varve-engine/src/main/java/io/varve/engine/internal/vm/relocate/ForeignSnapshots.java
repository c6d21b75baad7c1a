// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.relocate;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.state.StateFolder;
import io.varve.engine.internal.store.state.StateRecord;
import io.varve.engine.internal.store.tree.FreeNames;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.Consistency;
import io.varve.engine.vm.VmStorage;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The snapshots that a VM's hypervisor has records of, with the names that they get in Varve.
public final class ForeignSnapshots {
  private final Map<VmStorage.Snapshot, String> names = new LinkedHashMap<>();

  /// @param records oldest first
  public ForeignSnapshots(List<VmStorage.Snapshot> records) {
    Set<String> taken = new HashSet<>();
    records.forEach(record -> names.put(record, FreeNames.derive(record.name(), taken)));
  }

  List<VmStorage.Snapshot> all() {
    return List.copyOf(names.keySet());
  }

  Collection<String> names() {
    return names.values();
  }

  String nameOf(VmStorage.Snapshot record) {
    return Objects.requireNonNull(names.get(record));
  }

  /// The record of a snapshot inside an image of this device, or null.
  VmStorage.@Nullable Snapshot internal(String name, String device) {
    return names.keySet().stream()
        .filter(record -> record.name().equals(name))
        .filter(record ->
            record.disks().stream()
                .anyMatch(disk -> disk.internal() && disk.device().equals(device)))
        .findFirst()
        .orElse(null);
  }

  /// Describes the parts of these snapshots that the adoption omits.
  ///
  /// @param adopted the snapshot names that each device has in Varve
  public List<String> notes(Map<String, List<String>> adopted) {
    List<String> notes = new ArrayList<>();
    names.forEach((record, name) -> {
      List<String> missing =
          record.disks().stream()
              .map(VmStorage.Member::device)
              .filter(device -> !adopted.getOrDefault(device, List.of()).contains(name))
              .toList();
      if (!missing.isEmpty()) {
        notes.add(
            ("libvirt's snapshot '%s' is not adopted for %s, so its record stays; do not revert to"
                    + " it")
                .formatted(record.name(), String.join(", ", missing)));
      } else if (record.memory()) {
        notes.add("snapshot '%s' is adopted without its memory".formatted(name));
      }
    });
    return notes;
  }

  /// Replaces each record whose snapshot is on all of its disks with a VM state, because the
  /// hypervisor could no longer revert to it. Idempotent. The caller holds the disks' locks.
  ///
  /// @param disks by device
  public void takeOver(Context context, VmSession session, Map<String, ResolvedDisk> disks)
      throws IOException {
    // Newest first, so that the remaining records keep their names after an interruption.
    for (VmStorage.Snapshot record : all().reversed()) {
      List<StateRecord.Member> members = members(context, record, disks);
      if (!members.isEmpty() && members.size() == record.disks().size()) {
        context.step("vm-adopt", "record");
        ResolvedDisk first = Objects.requireNonNull(disks.get(members.getFirst().device()));
        saveState(context, session.name(), record, members, first);
        Handover.storageOf(session).forgetSnapshot(record.name());
      }
    }
  }

  private List<StateRecord.Member> members(
      Context context, VmStorage.Snapshot record, Map<String, ResolvedDisk> disks) {
    List<StateRecord.Member> members = new ArrayList<>();
    for (VmStorage.Member member : record.disks()) {
      ResolvedDisk found = disks.get(member.device());
      if (found != null) {
        DiskRow disk = found.disk();
        context
            .read(tx -> tx.snapshot(disk.id(), nameOf(record)))
            .filter(snapshot -> snapshot.createdMillis() <= disk.createdMillis())
            .ifPresent(snapshot ->
                members.add(
                    new StateRecord.Member(
                        disk.pool(), disk.id(), snapshot.id(), member.device())));
      }
    }
    return members;
  }

  private void saveState(
      Context context,
      String vm,
      VmStorage.Snapshot record,
      List<StateRecord.Member> members,
      ResolvedDisk first)
      throws IOException {
    UUID id = UUID.nameUUIDFromBytes(members.getFirst().snapshot().toString().getBytes(UTF_8));
    Consistency level = record.off() ? Consistency.OFF : Consistency.CRASH;
    long taken = record.taken().toEpochMilli();
    StateRecord state =
        new StateRecord(id, vm, nameOf(record), taken, level, level, null, members, List.of());
    StateFolder folder = StateFolder.of(context, first.poolDir());
    folder.discard(id);
    folder.begin(
        state, record.definition(), first.poolDir().file(Layers.active(context, first.disk())));
    folder.seal(state);
    folder.complete(id);
  }
}
