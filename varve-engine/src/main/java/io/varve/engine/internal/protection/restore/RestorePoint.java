// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import io.varve.engine.DamagedException;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.internal.access.machine.CloneDiskNames;
import io.varve.engine.internal.vm.mirror.Placeholder;
import io.varve.engine.recovery.Restores;
import io.varve.engine.replica.ReplicaDisk;
import io.varve.engine.replica.ReplicaInventory;
import io.varve.engine.replica.ReplicaSnapshot;
import io.varve.engine.replica.ReplicaState;
import io.varve.engine.text.Names;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// The snapshot of a replica that a VM is restored to.
///
/// @param state null if the replica has only the disks
/// @param snapshots the names of all snapshots of the first disk
/// @param warnings what the restored VM will lack
record RestorePoint(
    ReplicaVm vm,
    String name,
    Instant taken,
    @Nullable ReplicaState state,
    List<Restores.Disk> disks,
    List<String> snapshots,
    List<String> warnings) {

  /// @param resumed the first disk's snapshot, if an earlier attempt has chosen one
  static RestorePoint select(
      ReplicaInventory inventory, Restores.Spec spec, @Nullable UUID resumed) {
    return select(inventory, spec, ReplicaVm.select(inventory, spec, resumed), resumed);
  }

  static RestorePoint select(
      ReplicaInventory inventory, Restores.Spec spec, ReplicaVm vm, @Nullable UUID resumed) {
    String selector = resumed == null ? spec.snapshot() : "#" + resumed;
    if (selector == null) {
      ReplicaState state = currentState(inventory, vm);
      return of(
          inventory,
          spec,
          vm,
          state,
          state == null ? members(vm.disks(), spec, null, List.of()) : state.disks(),
          false);
    }
    List<ReplicaState.Member> found = matching(inventory, vm, selector);
    String given = spec.snapshot();
    if (found.isEmpty() || (given != null && !matching(inventory, vm, given).containsAll(found))) {
      throw noSnapshot(spec, vm.disks(), resumed != null);
    }
    List<ReplicaState> states =
        definedStates(vm)
            .filter(state -> found.stream().anyMatch(each -> state.contains(each.snapshot())))
            .toList();
    // A sender can also attach the state of another VM to a stored snapshot.
    boolean byId = selector.startsWith("#");
    boolean foreign =
        found.stream().anyMatch(each -> !vm.owns(inventory, snapshot(inventory, each)));
    if ((foreign && !byId)
        || states.size() > 1
        || found.stream().map(ReplicaState.Member::disk).distinct().count() < found.size()
        || states.stream()
            .anyMatch(state -> found.stream().anyMatch(each -> !state.contains(each.snapshot())))) {
      throw ambiguous(inventory, spec, found);
    }
    ReplicaSnapshot first = snapshot(inventory, found.getFirst());
    // A disk that joined the VM later must not make an older snapshot unrestorable.
    List<ReplicaDisk> disks =
        vm.disks().stream()
            .filter(disk -> !byId || disk.snapshotNamed(first.name()).isPresent())
            .toList();
    return states.isEmpty()
        ? of(inventory, spec, vm, null, members(disks, spec, first, found), true)
        : of(inventory, spec, vm, states.getFirst(), states.getFirst().disks(), true);
  }

  /// True for the state of a domain without disks.
  boolean isDiskless() {
    return state != null && disks.stream().anyMatch(disk -> Placeholder.is(disk.device()));
  }

  RestorePoint withDisks(List<Restores.Disk> changed) {
    return new RestorePoint(vm, name, taken, state, changed, snapshots, warnings);
  }

  private static Stream<ReplicaState> definedStates(ReplicaVm vm) {
    return vm.states().stream().filter(each -> each.files().containsKey(ReplicaState.DEFINITION));
  }

  /// The last VM snapshot on the current branches. A disk that has left the VM stays on a state
  /// that the other disks have passed or abandoned, or that is of an earlier generation.
  private static @Nullable ReplicaState currentState(ReplicaInventory inventory, ReplicaVm vm) {
    Map<String, ReplicaState> last = new HashMap<>();
    List<ReplicaDisk> unreadable = new ArrayList<>();
    for (ReplicaDisk disk : vm.disks()) {
      if (disk.generation() < vm.generation()) {
        continue;
      }
      if (inventory.isCurrentUnreadable(disk)) {
        unreadable.add(disk);
        continue;
      }
      currentBranch(disk).stream()
          .flatMap(each -> definedStates(vm).filter(state -> state.contains(each.id())))
          .findFirst()
          .ifPresent(state -> last.put(disk.name(), state));
    }
    ReplicaState current =
        last.values().stream()
            .max(
                Comparator.comparing((ReplicaState state) ->
                        state.disks().stream()
                            .allMatch(each -> state.equals(last.getOrDefault(each.disk(), state))))
                    .thenComparing(vm.states()::indexOf))
            .orElse(null);
    for (ReplicaDisk disk : unreadable) {
      if (current == null || !hasLeft(disk, current)) {
        throw new DamagedException(
            ProblemCode.CORRUPT_IMAGE,
            "the current snapshot of the replica '%s' cannot be read".formatted(disk.name()),
            ("Scrub the pool of the replica, or name an older snapshot. " + newest(disk)).strip());
      }
    }
    return current;
  }

  /// True if a state is complete without this disk, and later than the disk's last snapshot.
  private static boolean hasLeft(ReplicaDisk disk, ReplicaState state) {
    Instant created = disk.currentCreated();
    return created != null
        && created.isBefore(state.taken())
        && state.missingDisks().isEmpty()
        && state.disks().stream().noneMatch(each -> each.disk().equals(disk.name()));
  }

  /// The snapshots that have or had a name. An earlier version recorded no former names, so the
  /// name in a VM state is the fallback.
  private static List<ReplicaState.Member> matching(
      ReplicaInventory inventory, ReplicaVm vm, String selector) {
    List<ReplicaState.Member> found = new ArrayList<>();
    for (ReplicaDisk disk : vm.everyDisk(inventory)) {
      disk.snapshots().stream()
          .filter(each -> each.matches(selector))
          .filter(each ->
              vm.disks().contains(disk)
                  || definedStates(vm).anyMatch(state -> state.contains(each.id())))
          .forEach(each -> found.add(new ReplicaState.Member(disk.name(), each.id(), "")));
    }
    if (found.isEmpty()
        && vm.disks().stream().noneMatch(disk -> disk.unreadable().contains(selector))) {
      takenAs(vm, selector)
          .flatMap(state -> state.disks().stream())
          .forEach(each -> found.add(new ReplicaState.Member(each.disk(), each.snapshot(), "")));
    }
    return found;
  }

  private static Stream<ReplicaState> takenAs(ReplicaVm vm, String name) {
    return definedStates(vm).filter(each -> each.name().equals(name));
  }

  private static ReplicaSnapshot snapshot(ReplicaInventory inventory, ReplicaState.Member member) {
    return inventory
        .disk(member.disk())
        .flatMap(disk -> disk.snapshot(member.snapshot()))
        .orElseThrow();
  }

  private static Stream<ReplicaDisk> replicas(ReplicaInventory inventory, ReplicaState state) {
    return state.disks().stream().flatMap(member -> inventory.disk(member.disk()).stream());
  }

  /// The current names of a state's snapshots, and its time.
  private static String describe(ReplicaInventory inventory, ReplicaState state) {
    return replicas(inventory, state)
        .flatMap(disk ->
            disk.snapshots().stream()
                .filter(each -> state.contains(each.id()))
                .map(each -> disk.name() + "@" + each.name()))
        .collect(Collectors.joining(" with ", "", " (" + state.taken() + ")"));
  }

  /// The sender supplies the times, so they must not decide.
  private static RefusedException ambiguous(
      ReplicaInventory inventory, Restores.Spec spec, List<ReplicaState.Member> found) {
    Map<UUID, String> choices = new LinkedHashMap<>();
    for (ReplicaState.Member member : found) {
      ReplicaSnapshot each = snapshot(inventory, member);
      choices.putIfAbsent(
          inventory.stateOf(each.id()).map(ReplicaState::id).orElse(each.id()),
          "%s/%s@#%s (now %s@%s, of %s)"
              .formatted(
                  spec.source(), spec.vm(), each.id(), member.disk(), each.name(), each.created()));
    }
    return new RefusedException(
        ProblemCode.CONFLICT,
        "%s@%s fits several snapshots, or one of another VM".formatted(spec.vm(), spec.snapshot()),
        "Restore one of: " + String.join("; ", choices.values()) + ".");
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

  /// The disks' snapshots that go with `named`, or their current ones.
  ///
  /// @param found those that the request has matched
  private static List<ReplicaState.Member> members(
      List<ReplicaDisk> disks,
      Restores.Spec spec,
      @Nullable ReplicaSnapshot named,
      List<ReplicaState.Member> found) {
    List<ReplicaState.Member> members = new ArrayList<>();
    for (ReplicaDisk disk : disks) {
      ReplicaSnapshot snapshot =
          (named == null
                  ? currentBranch(disk).stream().findFirst()
                  : found.stream()
                      .flatMap(each -> disk.snapshot(each.snapshot()).stream())
                      .findFirst()
                      .or(() -> disk.snapshotNamed(named.name())))
              .orElseThrow(() -> noSnapshot(spec, List.of(disk), false));
      members.add(new ReplicaState.Member(disk.name(), snapshot.id(), ""));
    }
    return members;
  }

  private static RestorePoint of(
      ReplicaInventory inventory,
      Restores.Spec spec,
      ReplicaVm vm,
      @Nullable ReplicaState state,
      List<ReplicaState.Member> members,
      boolean named) {
    List<ReplicaDisk> ofVm = vm.disks();
    List<Restores.Disk> disks = new ArrayList<>();
    List<ReplicaSnapshot> chosen = new ArrayList<>();
    List<String> warnings = new ArrayList<>();
    List<String> names = new ArrayList<>();
    for (ReplicaState.Member member : members) {
      if (spec.exclude().contains(member.device())) {
        continue;
      }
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

      disk.snapshots().forEach(each -> names.add(each.name()));
      disk.snapshot(disk.current())
          .filter(current -> !named && !current.equals(snapshot))
          .ifPresent(current ->
              warnings.add(
                  "%s@%s is no snapshot of the whole VM; it is copied, but the VM uses @%s"
                      .formatted(disk.name(), current.name(), snapshot.name())));
    }
    if (chosen.isEmpty()) {
      throw DiskCoverage.allExcluded();
    }
    String name = chosen.getFirst().name();
    for (ReplicaDisk disk : ofVm) {
      if (members.stream().noneMatch(member -> member.disk().equals(disk.name()))) {
        warnings.add(
            "the replica '%s' is not part of @%s, and is not restored"
                .formatted(disk.name(), name));
      }
    }
    if (spec.snapshot() != null) {
      takenAs(vm, spec.snapshot())
          .filter(each -> !each.equals(state))
          .forEach(each ->
              warnings.add(
                  "%s was also taken as %s@%s, and is not used"
                      .formatted(describe(inventory, each), spec.vm(), spec.snapshot())));
    }

    return new RestorePoint(
        vm,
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
