// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.replication;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.disk.integrity.StateFileChecksums;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.FreeSpaceGuard;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.state.StateFolder;
import io.varve.engine.internal.store.state.StateRecord;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.replica.ReplicaState;
import io.varve.engine.vm.VmFile;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import java.util.zip.CRC32C;
import java.util.zip.CheckedOutputStream;

/// Stores VM states for the snapshots that a pool has received.
///
/// A stored state is replaced only by its [StateExtension].
final class StateIntake {
  private final Context context;
  private final PoolDirectory poolDir;
  private final StateFolder folder;

  /// Copies one of [ReplicaState#files].
  @FunctionalInterface
  interface FileSource {
    void copy(String name, OutputStream out) throws IOException;
  }

  StateIntake(Context context, PoolDirectory poolDir) {
    this.context = context;
    this.poolDir = poolDir;
    this.folder = StateFolder.of(context, poolDir);
  }

  /// The state of each snapshot. After a crash there may be two; the more complete one counts.
  static Map<UUID, SavedVmState> bySnapshot(List<SavedVmState> states) {
    Comparator<SavedVmState> completeness =
        Comparator.comparingInt((SavedVmState state) -> state.record().disks().size())
            .thenComparing(state -> state.memory() != null);
    Map<UUID, SavedVmState> result = new HashMap<>();
    for (SavedVmState state : states) {
      for (StateRecord.Member member : state.record().disks()) {
        result.merge(member.snapshot(), state, (a, b) -> completeness.compare(a, b) >= 0 ? a : b);
      }
    }
    return result;
  }

  /// @param members the local snapshot of each of the offer's disks
  /// @param received the state comes from a peer
  void store(ReplicaState offer, List<SnapshotRow> members, boolean received, FileSource source)
      throws IOException {
    // The peer chooses the offer's id, so two offers exclude each other only by their snapshots.
    locking(members, fence -> store(fence, offer, members, received, source));
  }

  private void locking(List<SnapshotRow> rows, PoolLocks.FencedAction action) throws IOException {
    try (PoolLocks.Held lock = SnapshotIntake.lock(context, poolDir, rows.getFirst().id())) {
      if (rows.size() == 1) {
        action.run(lock.fence());
      } else {
        locking(rows.subList(1, rows.size()), action);
      }
    }
  }

  private void store(
      Fence fence,
      ReplicaState offer,
      List<SnapshotRow> members,
      boolean received,
      FileSource source)
      throws IOException {
    Map<UUID, SavedVmState> stored = bySnapshot(folder.all());
    List<SavedVmState> earlier =
        members.stream()
            .map(row -> stored.get(row.id()))
            .filter(Objects::nonNull)
            .distinct()
            .toList();
    if (earlier.size() > 1) {
      throw new RefusedException(
          ProblemCode.CONFLICT,
          "the disks of %s@%s belong to different VM states".formatted(offer.vm(), offer.name()),
          "Send the VM to another pool.");
    }
    SavedVmState previous = earlier.isEmpty() ? null : earlier.getFirst();
    ReplicaState state =
        previous == null
            ? offer
            : StateExtension.of(previous, offer, members, deletedMembers(previous));
    if (state == null) {
      return;
    }
    StateOffers.requireListable(state);
    Map<String, Path> kept = previous == null ? Map.of() : previous.contents();
    Map<String, StateFolder.Content> contents = new TreeMap<>();
    Map<String, Long> checksums = new HashMap<>();
    for (String name : state.files().keySet()) {
      contents.put(
          name,
          out -> {
            CheckedOutputStream checked = new CheckedOutputStream(out, new CRC32C());
            if (previous != null && kept.containsKey(name)) {
              StateOffers.copy(context, previous, name, true, checked);
            } else {
              source.copy(name, checked);
            }
            checksums.put(name, checked.getChecksum().getValue());
          });
    }
    long bytes = state.files().values().stream().mapToLong(Long::longValue).sum();
    FreeSpaceGuard.in(context, poolDir.root()).require("the VM state", Math.max(1, bytes));
    StateRecord record = record(state, members, contents.keySet());
    folder.install(
        fence,
        record,
        contents,
        state.missingDisks(),
        received || (previous != null && previous.isReceived()));
    new StateFileChecksums(context, poolDir).record(record.id(), checksums);
    if (previous != null) {
      folder.discard(previous.record().id());
    }
  }

  private List<StateRecord.Member> deletedMembers(SavedVmState state) {
    if (!state.isReceived()) {
      return List.of();
    }
    return context.read(tx ->
        state.record().disks().stream()
            .filter(member -> member.pool().equals(poolDir.row().id()))
            .filter(member ->
                tx.snapshots(member.disk()).stream()
                    .noneMatch(row -> row.id().equals(member.snapshot())))
            .toList());
  }

  private StateRecord record(ReplicaState offer, List<SnapshotRow> members, Set<String> contents) {
    List<StateRecord.Member> disks = new ArrayList<>();
    for (int i = 0; i < members.size(); i++) {
      SnapshotRow row = members.get(i);
      disks.add(
          new StateRecord.Member(
              context.read(tx -> Layers.requireDisk(tx, row.disk())).pool(),
              row.disk(),
              row.id(),
              offer.disks().get(i).device()));
    }
    // The original paths belong to another host, and are not transferred.
    List<VmFile> files =
        contents.stream()
            .filter(name -> name.startsWith(ReplicaState.FILE))
            .map(name -> new VmFile(name.substring(ReplicaState.FILE.length()), Path.of(name)))
            .toList();
    return new StateRecord(
        context.newId(),
        offer.vm(),
        offer.name(),
        SnapshotIntake.plausible(context, offer.taken()).toEpochMilli(),
        offer.asked(),
        offer.reached(),
        offer.program(),
        disks,
        files,
        offer.vmId());
  }
}
