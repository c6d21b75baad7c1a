// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.replication;

import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.state.StateRecord;
import io.varve.engine.model.Consistency;
import io.varve.engine.replica.ReplicaState;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/// Sends the VM states of the snapshots that the replicas of one group have.
final class StateTransfer {
  private final Context context;
  private final StateIndex states;
  private final Sender sender;
  private final Collection<DiskTransfer> disks;
  private final boolean memory;

  /// The number of disks with which each state was sent in this run.
  private final Map<UUID, Integer> sent = new HashMap<>();

  private final Set<String> warnings = new LinkedHashSet<>();

  StateTransfer(
      Context context,
      StateIndex states,
      Sender sender,
      Collection<DiskTransfer> disks,
      boolean memory) {
    this.context = context;
    this.states = states;
    this.sender = sender;
    this.disks = disks;
    this.memory = memory;
  }

  /// Messages about the items that were not sent.
  List<String> warnings() {
    return List.copyOf(warnings);
  }

  /// Sends only the state of the snapshots that the replicas are about to be moved to.
  void sendCurrent() throws IOException {
    sendAll(snapshot -> disks.stream().anyMatch(disk -> disk.isHead(snapshot)));
  }

  void run() throws IOException {
    sendAll(_ -> true);
  }

  private void sendAll(Predicate<UUID> wanted) throws IOException {
    List<UUID> snapshots =
        disks.stream().flatMap(disk -> disk.replicated().stream()).filter(wanted).toList();
    List<SavedVmState> all = new ArrayList<>(new LinkedHashSet<>(states.of(snapshots).values()));
    // The newest matters most if the connection breaks.
    all.sort(
        Comparator.comparingLong((SavedVmState state) -> state.record().takenMillis()).reversed());
    for (SavedVmState state : all) {
      send(state);
    }
  }

  private ReplicaState.@Nullable Member member(StateRecord.Member member) {
    for (DiskTransfer disk : disks) {
      Sender.Entry entry = disk.entry(member.snapshot());
      if (entry != null) {
        return new ReplicaState.Member(disk.name(), entry.id(), member.device());
      }
    }
    return null;
  }

  private void send(SavedVmState state) throws IOException {

    List<Sender.Entry> there = new ArrayList<>();
    for (StateRecord.Member member : state.record().disks()) {
      disks.stream()
          .map(disk -> disk.entry(member.snapshot()))
          .filter(Objects::nonNull)
          .forEach(there::add);
    }
    if (there.stream().anyMatch(each -> each.stateDisks() == 0)) {
      // The state of the other disks may refer to a snapshot that was lost and has been sent again.
      there.clear();
    }
    // Decided without the state's files: retention may be deleting one that was sent earlier.
    int count = (int) state.record().disks().stream().filter(each -> member(each) != null).count();
    if (sent.getOrDefault(state.record().id(), 0) >= count
        || there.stream()
            .anyMatch(each ->
                each.stateDisks() >= count
                    && (each.memory() || !memory || state.memory() == null))) {
      return;
    }
    ReplicaState whole = StateOffers.of(state, this::member);
    ReplicaState offer = StateOffers.limited(whole, _ -> true, memory);
    boolean withMemory = offer.files().containsKey(ReplicaState.MEMORY);
    if (!withMemory && there.stream().anyMatch(each -> each.stateDisks() >= count)) {
      return;
    }
    sender.state(offer, (name, out) -> StateOffers.copy(context, state, name, true, out));
    sent.put(offer.id(), count);
    if (memory && offer.reached() == Consistency.MEMORY && state.memory() == null) {
      warnings.add(
          "the memory of %s@%s is not replicated, because it is stored inside an image or was deleted"
              .formatted(offer.vm(), offer.name()));
    } else if (!withMemory && whole.files().containsKey(ReplicaState.MEMORY)) {
      warnings.add(
          "the memory of %s@%s is not replicated%s"
              .formatted(
                  offer.vm(),
                  offer.name(),
                  memory ? ", because it needs all disks of the snapshot" : "; --memory sends it"));
    }
  }
}
