// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.recovery;

import io.varve.engine.DamagedException;
import io.varve.engine.Names;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.internal.vm.CloneDiskNames;
import io.varve.engine.recovery.Restores;
import io.varve.engine.replica.ReplicaDisk;
import io.varve.engine.replica.ReplicaInventory;
import io.varve.engine.replica.ReplicaSnapshot;
import io.varve.engine.replica.ReplicaState;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/// The snapshot of a replica that a VM is restored to.
///
/// @param state null if the replica has only the disks
/// @param snapshots the names of all snapshots of the first disk
/// @param warnings what the restored VM will lack
record RestorePoint(
    String name,
    Instant taken,
    @Nullable ReplicaState state,
    List<Restores.Disk> disks,
    List<String> snapshots,
    List<String> warnings) {

  /// @param resumed the first disk's snapshot, if an earlier attempt has chosen one
  static RestorePoint select(
      ReplicaInventory inventory, Restores.Spec spec, @Nullable UUID resumed) {
    List<ReplicaDisk> disks = disks(inventory, spec);
    Predicate<ReplicaSnapshot> wanted =
        each ->
            (resumed == null || each.id().equals(resumed))
                && (spec.snapshot() == null || each.name().equals(spec.snapshot()));
    boolean named = resumed != null || spec.snapshot() != null;
    for (ReplicaDisk disk : disks) {
      if (!named && inventory.isCurrentUnreadable(disk)) {
        throw new DamagedException(
            ProblemCode.CORRUPT_IMAGE,
            "the current snapshot of the replica '%s' cannot be read".formatted(disk.name()),
            ("Scrub the pool of the replica, or name an older snapshot. " + newest(disk)).strip());
      }
    }
    List<ReplicaSnapshot> candidates =
        disks.stream()
            .flatMap(disk -> named ? disk.snapshots().stream() : currentBranch(disk).stream())
            .filter(wanted)
            .toList();
    if (candidates.isEmpty()) {
      throw noSnapshot(spec, disks, resumed != null);
    }
    ReplicaState state =
        disks.stream()
            .flatMap(disk ->
                (named ? disk.snapshots() : currentBranch(disk))
                    .stream()
                        .filter(wanted)
                        .flatMap(each -> inventory.stateOf(each.id()).stream())
                        .filter(each -> each.files().containsKey(ReplicaState.DEFINITION))
                        .limit(1))
            .max(Comparator.comparing(ReplicaState::taken))
            .orElse(null);
    List<ReplicaState.Member> members =
        state != null
            ? state.disks()
            : members(disks, spec, named ? candidates.getFirst().name() : null);
    return of(inventory, spec, disks, state, members, named);
  }

  private static List<ReplicaDisk> disks(ReplicaInventory inventory, Restores.Spec spec) {
    List<ReplicaDisk> disks = inventory.disksOf(spec.vm());
    if (disks.isEmpty()) {
      // An older sender records no VM, and a disk need not have one.
      disks = inventory.disk(spec.vm()).stream().toList();
    }
    if (disks.isEmpty()) {
      List<String> names =
          inventory.disks().stream()
              .map(disk -> Objects.requireNonNullElse(disk.vm(), disk.name()))
              .distinct()
              .sorted()
              .toList();
      throw new NotFoundException(
          ProblemCode.VM_NOT_FOUND,
          "%s has no replica of a VM '%s'".formatted(spec.source(), spec.vm()),
          names.isEmpty()
              ? "It has no replicas that this key may read. Check the pool and the key's --sender."
              : "Name one of: " + String.join(", ", names) + ".");
    }
    return disks;
  }

  /// The snapshot that the source was on, and its ancestors. If the first transfer never finished,
  /// the branch of the newest snapshot.
  private static List<ReplicaSnapshot> currentBranch(ReplicaDisk disk) {
    Map<UUID, ReplicaSnapshot> left = new HashMap<>();
    disk.snapshots().forEach(each -> left.put(each.id(), each));
    UUID head =
        disk.current() != null || left.isEmpty() ? disk.current() : disk.snapshots().getLast().id();
    List<ReplicaSnapshot> branch = new ArrayList<>();
    for (ReplicaSnapshot at = left.remove(head); at != null; at = left.remove(at.parent())) {
      branch.add(at);
    }
    return branch;
  }

  /// The disks' snapshots of one name, or their current ones.
  private static List<ReplicaState.Member> members(
      List<ReplicaDisk> disks, Restores.Spec spec, @Nullable String name) {
    List<ReplicaState.Member> members = new ArrayList<>();
    for (ReplicaDisk disk : disks) {
      ReplicaSnapshot snapshot =
          (name == null ? currentBranch(disk).stream().findFirst() : disk.snapshotNamed(name))
              .orElseThrow(() -> noSnapshot(spec, List.of(disk), false));
      members.add(new ReplicaState.Member(disk.name(), snapshot.id(), ""));
    }
    return members;
  }

  private static RestorePoint of(
      ReplicaInventory inventory,
      Restores.Spec spec,
      List<ReplicaDisk> ofVm,
      @Nullable ReplicaState state,
      List<ReplicaState.Member> members,
      boolean named) {
    List<Restores.Disk> disks = new ArrayList<>();
    List<ReplicaSnapshot> chosen = new ArrayList<>();
    List<String> warnings = new ArrayList<>();
    List<String> names = new ArrayList<>();
    for (ReplicaState.Member member : members) {
      ReplicaDisk disk =
          inventory.disk(member.disk()).orElseThrow(() -> noSnapshot(spec, ofVm, false));
      ReplicaSnapshot snapshot =
          disk.snapshot(member.snapshot())
              .orElseThrow(() -> noSnapshot(spec, List.of(disk), false));
      String name =
          spec.name().equals(spec.vm())
              ? disk.name()
              : CloneDiskNames.of(spec.vm(), disk.name(), spec.name());
      disks.add(
          new Restores.Disk(
              member.device(),
              disk.name(),
              snapshot.id(),
              snapshot.size(),
              Names.check("disk", name)));
      chosen.add(snapshot);
      disk.unreadable()
          .forEach(each ->
              warnings.add(
                  "%s@%s is damaged in the replica, and is not restored"
                      .formatted(disk.name(), each)));
      disk.snapshots().forEach(each -> names.add(each.name()));
      disk.snapshot(disk.current())
          .filter(current -> !named && !current.equals(snapshot))
          .ifPresent(current ->
              warnings.add(
                  "%s@%s is no snapshot of the whole VM; it is copied, but the VM uses @%s"
                      .formatted(disk.name(), current.name(), snapshot.name())));
    }
    String name = chosen.getFirst().name();
    for (ReplicaDisk disk : ofVm) {
      if (members.stream().noneMatch(member -> member.disk().equals(disk.name()))) {
        warnings.add(
            "the replica '%s' is not part of @%s, and is not restored"
                .formatted(disk.name(), name));
      }
    }
    if (state != null && !state.missingDisks().isEmpty()) {
      warnings.add(
          "the replica of @%s lacks these disks: %s"
              .formatted(name, String.join(", ", state.missingDisks())));
    }
    return new RestorePoint(
        name,
        chosen.getFirst().created(),
        state,
        disks,
        names.stream().distinct().toList(),
        warnings);
  }

  private static NotFoundException noSnapshot(
      Restores.Spec spec, List<ReplicaDisk> disks, boolean resumed) {
    if (resumed) {
      return new NotFoundException(
          ProblemCode.SNAPSHOT_NOT_FOUND,
          "the unfinished restore of '%s' began from another snapshot, or its replica has lost that one"
              .formatted(spec.name()),
          "Continue it with its own source and without a snapshot, or discard it: varve vm restore"
              + " --abort "
              + spec.name());
    }
    return new NotFoundException(
        ProblemCode.SNAPSHOT_NOT_FOUND,
        "the replica '%s' has no snapshot%s"
            .formatted(
                disks.getFirst().name(),
                spec.snapshot() == null ? "" : " '" + spec.snapshot() + "'"),
        newest(disks.getFirst()));
  }

  private static String newest(ReplicaDisk disk) {
    List<String> names =
        disk.snapshots().reversed().stream().limit(10).map(each -> "@" + each.name()).toList();
    return names.isEmpty() ? "" : "Its newest snapshots are " + String.join(", ", names) + ".";
  }
}
