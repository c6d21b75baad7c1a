// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.relocate;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.disk.integrity.OutsideChanges;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.state.StateFolder;
import io.varve.engine.internal.store.state.StateRecord;
import io.varve.engine.internal.store.state.VmStates;
import io.varve.engine.internal.store.tree.FreeNames;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.Consistency;
import io.varve.engine.vm.VmStorage;
import java.io.IOException;
import java.nio.file.Path;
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
  /// @param withMemory those whose memory is kept
  List<String> notes(Map<String, List<String>> adopted, List<VmStorage.Snapshot> withMemory) {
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
      } else if (record.memory() && !withMemory.contains(record)) {
        notes.add(
            "snapshot '%s' is adopted without its memory, which is missing or does not match its disks"
                .formatted(name));
      } else if (record.memory() && record.memoryFile() != null) {
        notes.add(
            "%s, the memory of '%s', is copied and stays in place"
                .formatted(record.memoryFile(), name));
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
    UUID id = idOf(members);
    UUID vmId = new VmCatalog(context).id(vm).orElse(null);
    StateFolder folder = StateFolder.of(context, first.poolDir());
    SavedVmState saved = new VmStates(context).of(members.getFirst().snapshot()).orElse(null);
    if (saved != null && saved.memory() != null && saved.record().disks().equals(members)) {
      folder.update(saved.record().withVmId(vmId));
      for (StateRecord.Member member : members) {
        SnapshotRow row =
            context.read(tx -> tx.snapshot(member.disk(), nameOf(record))).orElseThrow();
        new OutsideChanges(context, first.poolDir()).watch(row.layer());
      }
      return;
    }
    Consistency level = record.off() ? Consistency.OFF : Consistency.CRASH;
    long taken = record.taken().toEpochMilli();
    StateRecord state =
        new StateRecord(
            id, vm, nameOf(record), taken, level, level, null, members, List.of(), vmId);
    folder.discard(id);
    folder.begin(
        state, record.definition(), first.poolDir().file(Layers.active(context, first.disk())));
    folder.seal(state);
    folder.complete(id);
  }

  private static UUID idOf(List<StateRecord.Member> members) {
    return UUID.nameUUIDFromBytes(members.getFirst().snapshot().toString().getBytes(UTF_8));
  }

  /// Writes the VM state of a snapshot with memory, before its disks are adopted. The adoption's
  /// journal entries keep it from being deleted as unused until then.
  ///
  /// @param layer a file of the VM, whose owner must be able to read the memory
  static void saveMemory(
      Context context, PoolDirectory poolDir, VmSession session, ForeignMemory memory, Path layer)
      throws IOException {
    VmStorage.Snapshot record = memory.record();
    List<StateRecord.Member> members = memory.members(poolDir.row().id());
    Map.Entry<VmDiskPlan, VmDiskPlan.Frozen> first = memory.layers().entrySet().iterator().next();
    StateRecord state =
        new StateRecord(
            idOf(members),
            session.name(),
            first.getValue().snapshot(),
            record.taken().toEpochMilli(),
            Consistency.MEMORY,
            Consistency.MEMORY,
            session.vm().program(),
            members,
            List.of());
    context.config().progress().progress("copy the memory of '%s'".formatted(record.name()), 0, 0);
    StateFolder folder =
        StateFolder.of(context, poolDir).stagedIn(Fence.of(poolDir, first.getKey().family()));
    folder.begin(state, record.definition(), layer);
    folder.addMemory(state.id(), memory.content());
    folder.seal(state);
    folder.complete(state.id());
  }

  /// Deletes what [#saveMemory] has written for a disk whose adoption is rolled back.
  static void discardMemory(Context context, PoolDirectory poolDir, UUID disk) throws IOException {
    StateFolder folder = StateFolder.of(context, poolDir);
    for (SavedVmState state : folder.all()) {
      if (state.record().disks().stream().anyMatch(member -> member.disk().equals(disk))) {
        folder.discard(state.record().id());
      }
    }
  }
}
