// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.replication;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.state.StateRecord;
import io.varve.engine.model.Consistency;
import io.varve.engine.replica.ReplicaState;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Decides what an offer may add to a stored VM state: the disks that the state lists as missing or
/// that were deleted here, and the memory that it was taken with. Everything else stays as it was
/// first stored.
final class StateExtension {
  private StateExtension() {}

  /// The state that replaces `stored`; null if the offer adds nothing.
  ///
  /// @param members the local snapshot of each of the offer's disks
  /// @param deleted the stored members whose snapshots no longer exist
  /// @throws RefusedException if the offer contradicts the stored state
  static @Nullable ReplicaState of(
      SavedVmState stored,
      ReplicaState offer,
      List<SnapshotRow> members,
      List<StateRecord.Member> deleted)
      throws IOException {
    StateRecord record = stored.record();
    List<StateRecord.Member> present =
        record.disks().stream().filter(each -> !deleted.contains(each)).toList();
    List<UUID> known = present.stream().map(StateRecord.Member::snapshot).toList();
    List<UUID> common = members.stream().map(SnapshotRow::id).filter(known::contains).toList();
    Long memory = stored.memory() == null ? offer.files().get(ReplicaState.MEMORY) : null;
    if (common.size() < known.size() || (members.size() == known.size() && memory == null)) {
      return null;
    }
    if (!common.equals(known)
        || members.stream().map(SnapshotRow::disk).distinct().count() < members.size()) {
      throw conflict(record, "has other disks");
    }

    List<String> missing = new ArrayList<>(stored.missingDisks());
    deleted.forEach(each -> missing.add(each.device()));
    for (int i = 0; i < members.size(); i++) {
      String device = offer.disks().get(i).device();
      int at = known.indexOf(members.get(i).id());
      boolean fits = at < 0 ? missing.remove(device) : present.get(at).device().equals(device);
      if (!fits) {
        throw conflict(record, "has other devices");
      }
    }

    Map<String, Long> files = StateOffers.sizes(stored);
    if (memory != null) {
      if (record.reached() != Consistency.MEMORY || !missing.isEmpty() || memory == 0) {
        throw conflict(record, "cannot have this memory");
      }
      files.put(ReplicaState.MEMORY, memory);
    }
    return new ReplicaState(
        record.id(),
        record.vm(),
        record.name(),
        Instant.ofEpochMilli(record.takenMillis()),
        record.asked(),
        Objects.requireNonNullElse(record.reached(), Consistency.CRASH),
        record.program(),
        offer.disks(),
        missing,
        files,
        record.vmId());
  }

  private static RefusedException conflict(StateRecord stored, String difference) {
    return new RefusedException(
        ProblemCode.CONFLICT,
        "the stored backup %s@%s %s, and stays as it is"
            .formatted(stored.vm(), stored.name(), difference),
        "Send the VM to another pool.");
  }
}
