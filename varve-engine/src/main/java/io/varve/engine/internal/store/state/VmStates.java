// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.state;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DeletedRow;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.history.Descent;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.UnknownReaders;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/// The saved VM states of all pools. Each is stored in the pool of its VM's first disk.
///
/// Thread-safe.
public record VmStates(Context context) {
  /// An unfinished state of this age is abandoned.
  private static final Duration ABANDONED_AFTER = Duration.ofDays(1);

  private List<StateFolder> folders() {
    // All external pools share the folder in the home.
    Set<Path> seen = new HashSet<>();
    return context.presentPools().stream()
        .map(row -> StateFolder.of(context, new PoolDirectory(row)))
        .filter(folder -> seen.add(folder.root()))
        .toList();
  }

  /// All complete states, ordered by pool and time.
  public List<SavedVmState> all() throws IOException {
    List<SavedVmState> states = new ArrayList<>();
    for (StateFolder folder : folders()) {
      StateListing listing = StateListing.read(folder.root());
      states.addAll(listing.complete());
      for (Path unreadable : listing.unreadable()) {
        String warning =
            "the VM state in "
                + unreadable
                + " cannot be read; its snapshot can only be reverted disk by disk, without"
                + " memory, UEFI variables or TPM state";
        context.config().progress().warning(warning);
      }
    }
    return states;
  }

  /// The complete states that one pool stores. Unreadable ones are left to [#all] to report.
  public List<SavedVmState> in(PoolDirectory poolDir) throws IOException {
    return StateListing.read(StateFolder.of(context, poolDir).root()).complete();
  }

  /// Sorts states like the snapshots of their disks.
  public List<SavedVmState> oldestFirst(Collection<SavedVmState> states) {
    Map<UUID, UUID> bySnapshot = new HashMap<>();
    Set<UUID> disks = new HashSet<>();
    for (SavedVmState state : states) {
      for (StateRecord.Member member : state.record().disks()) {
        bySnapshot.put(member.snapshot(), state.record().id());
        disks.add(member.disk());
      }
    }
    List<List<UUID>> sequences = new ArrayList<>();
    for (UUID disk : states.size() < 2 ? Set.<UUID>of() : disks) {
      sequences.add(
          context.read(tx -> tx.snapshots(disk)).stream()
              .flatMap(row -> Stream.ofNullable(bySnapshot.get(row.id())))
              .toList());
    }
    return Descent.merge(
        states,
        state -> state.record().id(),
        sequences,
        state -> Instant.ofEpochMilli(state.record().takenMillis()));
  }

  /// The state that a disk's snapshot belongs to.
  public Optional<SavedVmState> of(UUID snapshot) throws IOException {
    for (StateFolder folder : folders()) {
      Optional<SavedVmState> known = find(StateListing.latest(folder.root()).complete(), snapshot);
      if (known.isPresent() && Files.isDirectory(known.get().folder())) {
        return known;
      }
    }
    return find(all(), snapshot);
  }

  private static Optional<SavedVmState> find(List<SavedVmState> states, UUID snapshot) {
    for (SavedVmState state : states) {
      for (StateRecord.Member member : state.record().disks()) {
        if (member.snapshot().equals(snapshot)) {
          return Optional.of(state);
        }
      }
    }
    return Optional.empty();
  }

  /// Deletes unusable states after snapshots of a locked family were deleted. A state loses its
  /// memory and files as soon as one of its snapshots is deleted, and its record when all are. A
  /// snapshot that can be undeleted counts as existing.
  public void sweep(UUID family) throws IOException {
    for (StateFolder folder : folders()) {
      StateListing listing = StateListing.read(folder.root());
      for (SavedVmState state : listing.unfinished()) {
        if (isAbandoned(state, family)) {
          settle(folder, state);
        }
      }
      List<SavedVmState> completed = listing.complete();
      Set<UUID> existing = snapshots(completed);
      for (SavedVmState state : completed) {
        if (!existing.containsAll(snapshots(state))) {
          sweep(folder, state);
        }
      }
    }
  }

  /// The ids of all snapshots of these states' disks.
  private Set<UUID> snapshots(List<SavedVmState> of) {
    Set<UUID> disks = new HashSet<>();
    of.forEach(state -> state.record().disks().forEach(member -> disks.add(member.disk())));
    return context.read(tx ->
        disks.stream()
            .flatMap(disk -> tx.snapshots(disk).stream())
            .map(SnapshotRow::id)
            .collect(Collectors.toSet()));
  }

  private static List<UUID> snapshots(SavedVmState of) {
    return of.record().disks().stream().map(StateRecord.Member::snapshot).toList();
  }

  /// A state of this family is abandoned, because its writer would hold the lock that the caller
  /// holds. If all its disks are unknown, they may belong to another home, so its age decides.
  private boolean isAbandoned(SavedVmState state, UUID family) {
    List<UUID> families =
        state.record().disks().stream()
            .flatMap(member -> context.read(tx -> tx.disk(member.disk())).stream())
            .map(DiskRow::family)
            .toList();
    return families.isEmpty()
        ? context.now() - state.record().takenMillis() > ABANDONED_AFTER.toMillis()
        : families.contains(family);
  }

  /// Completes or discards an abandoned state.
  private void settle(StateFolder folder, SavedVmState state) throws IOException {
    if (state.record().sealed() && remaining(state) == state.record().disks().size()) {
      folder.complete(state.record().id());
    } else {
      folder.discard(state.record().id());
    }
  }

  private void sweep(StateFolder folder, SavedVmState state) throws IOException {
    int remaining = remaining(state);
    if (remaining == 0) {
      folder.discard(state.record().id());
    } else if (remaining < state.record().disks().size()) {
      folder.deleteContents(state);
    }
  }

  /// How many of its snapshots exist or can be undeleted.
  private int remaining(SavedVmState state) throws IOException {
    int remaining = 0;
    for (StateRecord.Member member : state.record().disks()) {
      if (context.read(tx -> mayExist(tx, member)) || isInUnknownFile(member)) {
        remaining++;
      }
    }
    return remaining;
  }

  /// An unknown pool may be known to another home. A snapshot may also have moved to another disk,
  /// or still be in the journal.
  private static boolean mayExist(CatalogTx tx, StateRecord.Member member) {
    UUID snapshot = member.snapshot();
    return tx.pool(member.pool()).isEmpty()
        || has(tx, member.disk(), snapshot)
        || tx.pools().stream().anyMatch(pool -> isIn(tx, pool.id(), snapshot));
  }

  private static boolean isIn(CatalogTx tx, UUID pool, UUID snapshot) {
    return tx.deletedSnapshots(pool).stream().map(DeletedRow::snapshot).anyMatch(snapshot::equals)
        || tx.intents(pool).stream().anyMatch(intent -> intent.args().contains(snapshot.toString()))
        || tx.disksOfPool(pool).stream().anyMatch(disk -> has(tx, disk.id(), snapshot));
  }

  private static boolean has(CatalogTx tx, UUID disk, UUID snapshot) {
    return tx.snapshots(disk).stream().map(SnapshotRow::id).anyMatch(snapshot::equals);
  }

  /// Checks the files that the metadata does not list, because it may be older than the pool.
  private boolean isInUnknownFile(StateRecord.Member member) throws IOException {
    PoolDirectory poolDir =
        new PoolDirectory(context.read(tx -> tx.pool(member.pool())).orElseThrow());
    return poolDir.virtual() && UnknownReaders.of(context, poolDir).hasSnapshot(member.snapshot());
  }
}
