// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.replication;

import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.state.SavedVmState;
import java.io.IOException;
import java.nio.file.Files;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;

/// Finds the VM states of snapshots without listing those of all VMs each time. It lists them again
/// before it reports that a snapshot has none, or if a state has been replaced. Thread-safe.
final class StateIndex {
  private final Problems.Body<List<SavedVmState>> listing;
  private Map<UUID, SavedVmState> known = Map.of();

  StateIndex(Problems.Body<List<SavedVmState>> listing) {
    this.listing = listing;
  }

  /// By snapshot, without those that have none.
  synchronized Map<UUID, SavedVmState> of(Collection<UUID> snapshots) throws IOException {
    if (!snapshots.stream().allMatch(this::isKnown)) {
      known = StateIntake.bySnapshot(listing.run());
    }
    Map<UUID, SavedVmState> found = new LinkedHashMap<>();
    for (UUID snapshot : snapshots) {
      SavedVmState state = known.get(snapshot);
      if (state != null) {
        found.put(snapshot, state);
      }
    }
    return found;
  }

  private boolean isKnown(UUID snapshot) {
    SavedVmState state = known.get(snapshot);
    return state != null && Files.isDirectory(state.folder());
  }
}
