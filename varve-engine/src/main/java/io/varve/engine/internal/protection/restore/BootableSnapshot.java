// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import io.varve.engine.InvalidRequestException;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.state.StateRecord;
import io.varve.engine.internal.store.state.VmStates;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.vm.mirror.Placeholder;
import io.varve.engine.recovery.Verifications;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// A VM snapshot with the disks that it still has.
///
/// @param name of the snapshot on its first disk
/// @param disks in the VM's order; never empty
record BootableSnapshot(SavedVmState state, String name, List<Member> disks) {
  record Member(String device, ResolvedDisk disk, SnapshotRow snapshot) {}

  PoolDirectory poolDir() {
    return disks.getFirst().disk().poolDir();
  }

  boolean isDiskless() {
    return disks.stream().anyMatch(disk -> Placeholder.is(disk.device()));
  }

  /// Whether its first disk is backed by it, as opposed to a branch that a revert abandoned.
  private boolean isOnCurrentBranch(CatalogTx tx) {
    Member first = disks.getFirst();
    return Layers.chain(tx, Layers.require(tx, first.disk.disk().activeLayer())).stream()
        .anyMatch(layer -> layer.id().equals(first.snapshot.layer()));
  }

  /// The snapshot that a restore has just reverted its disks to.
  ///
  /// @param first the first of those disks
  /// @return empty if the restore has brought no state of a whole VM
  static Optional<BootableSnapshot> restoredOn(Context context, DiskRow first) throws IOException {
    UUID layer = Layers.active(context, first).parent();
    Optional<SnapshotRow> snapshot =
        context.read(tx -> tx.snapshots(first.id())).stream()
            .filter(row -> row.layer().equals(layer))
            .findFirst();
    if (snapshot.isEmpty()) {
      return Optional.empty();
    }
    return new VmStates(context).of(snapshot.get().id()).flatMap(state -> of(context, state));
  }

  private static Optional<BootableSnapshot> of(Context context, SavedVmState state) {
    List<Member> disks = context.read(tx -> members(tx, state));
    return disks.isEmpty() || !state.isOfWholeVm()
        ? Optional.empty()
        : Optional.of(new BootableSnapshot(state, disks.getFirst().snapshot.name(), disks));
  }

  /// A disk that came from another VM is still part of that VM's snapshots.
  private boolean isOfRegistered(Context context, String vm, List<String> registered)
      throws IOException {
    Set<String> own = disks.stream().map(each -> each.disk.address()).collect(Collectors.toSet());
    if (Collections.disjoint(own, registered)) {
      return false;
    }
    if (own.equals(Set.copyOf(registered))) {
      return true;
    }
    UUID id = state.record().permanentVmId();
    Optional<String> owner = id == null ? Optional.empty() : new VmCatalog(context).listedName(id);
    return owner.orElse(state.record().vm()).equals(vm);
  }

  /// Finds a snapshot of a registered VM by the VM's disks, and that of any other VM, such as a
  /// replica, by the name that the snapshot recorded.
  ///
  /// @param registered the addresses of the VM's disks; empty unless it is registered
  /// @param name null for the newest of the current branch, which a restore would use
  static BootableSnapshot find(
      Context context, Verifications.Spec spec, List<String> registered, @Nullable String name)
      throws IOException {
    List<BootableSnapshot> all = new ArrayList<>();
    List<SavedVmState> states = new VmStates(context).all();
    // After a rename, the newer snapshots of a replica record another name.
    List<UUID> ids =
        states.stream()
            .map(SavedVmState::record)
            .filter(each -> each.vm().equals(spec.vm()))
            .map(StateRecord::permanentVmId)
            .filter(Objects::nonNull)
            .distinct()
            .toList();
    for (SavedVmState state : states) {
      BootableSnapshot snapshot = of(context, state).orElse(null);
      if (snapshot == null) {
        continue;
      }
      boolean ofVm =
          registered.isEmpty()
              ? state.record().vm().equals(spec.vm())
                  || (ids.size() == 1 && ids.getFirst().equals(state.record().permanentVmId()))
              : snapshot.isOfRegistered(context, spec.vm(), registered);
      if (ofVm) {
        all.add(snapshot);
      }
    }
    all.removeIf(each -> spec.pool() != null && !each.poolDir().row().name().equals(spec.pool()));
    List<String> pools = all.stream().map(each -> each.poolDir().row().name()).distinct().toList();
    if (registered.isEmpty() && pools.size() > 1) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_REQUEST,
          "several pools have snapshots of VM '%s': %s"
              .formatted(spec.vm(), String.join(", ", pools)),
          "Name the pool: varve vm verify %s/%s".formatted(pools.getFirst(), spec.vm()));
    }
    all.removeIf(each -> name != null && !each.name.equals(name));
    if (registered.isEmpty() && areOfSeveralVms(all)) {
      throw new RefusedException(
          ProblemCode.CONFLICT,
          "several VMs in pool '%s' have or had the name '%s'"
              .formatted(pools.getFirst(), spec.vm()),
          "Name a snapshot that only one of them has: varve vm verify %s/%s@SNAPSHOT"
              .formatted(pools.getFirst(), spec.vm()));
    }
    List<SavedVmState> order =
        new VmStates(context).oldestFirst(all.stream().map(each -> each.state).toList());
    return all.stream()
        .max(
            Comparator.comparing((BootableSnapshot each) -> context.read(each::isOnCurrentBranch))
                .thenComparingInt(each -> order.indexOf(each.state)))
        .orElseThrow(() ->
            new NotFoundException(
                ProblemCode.SNAPSHOT_NOT_FOUND,
                "no VM snapshot %s%s was found in virtual storage"
                    .formatted(
                        name == null ? "of " : "",
                        spec.subject() + (name == null ? "" : "@" + name)),
                "Take one with varve vm snapshot, or replicate the VM to this host."));
  }

  /// A VM that was registered again has a new id, but keeps its disks.
  private static boolean areOfSeveralVms(List<BootableSnapshot> snapshots) {
    Map<UUID, Set<String>> disksByVm = new HashMap<>();
    for (BootableSnapshot snapshot : snapshots) {
      UUID vm = snapshot.state.record().permanentVmId();
      if (vm != null) {
        Set<String> disks = disksByVm.computeIfAbsent(vm, _ -> new HashSet<>());
        snapshot.disks.forEach(each -> disks.add(each.disk.address()));
      }
    }
    return disksByVm.values().stream()
        .anyMatch(
            one -> disksByVm.values().stream().anyMatch(other -> Collections.disjoint(one, other)));
  }

  private static List<Member> members(CatalogTx tx, SavedVmState state) {
    List<Member> members = new ArrayList<>();
    for (StateRecord.Member member : state.record().disks()) {
      Optional<PoolRow> pool = tx.pool(member.pool());
      Optional<DiskRow> disk = pool.flatMap(_ -> tx.disk(member.disk()));
      if (pool.isPresent() && disk.isPresent()) {
        ResolvedDisk found = new ResolvedDisk(new PoolDirectory(pool.get()), disk.get());
        tx.snapshots(member.disk()).stream()
            .filter(row -> row.id().equals(member.snapshot()) && found.poolDir().virtual())
            .forEach(row -> members.add(new Member(member.device(), found, row)));
      }
    }
    return members;
  }
}
