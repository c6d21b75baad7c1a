// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import io.varve.engine.BusyException;
import io.varve.engine.CancelledException;
import io.varve.engine.ProblemCode;
import io.varve.engine.VarveException;
import io.varve.engine.history.Chronology;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.recovery.Restores;
import io.varve.engine.replica.ReplicaDisk;
import io.varve.engine.replica.ReplicaInventory;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.replica.ReplicaSnapshot;
import io.varve.engine.replica.ReplicaState;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Implements [Restores#survey].
///
/// @param warnings receives each disk that is left out, and doubts about a selection by time
record SourceSurvey(
    ReplicaReader reader,
    ReplicaInventory inventory,
    String source,
    @Nullable Instant before,
    Instant now,
    Consumer<String> warnings) {
  List<Restores.Stored> list() {
    Map<String, List<ReplicaDisk>> byName =
        inventory.disks().stream()
            .filter(disk -> disk.vm() != null || !isFormerDisk(disk))
            .collect(
                Collectors.groupingBy(
                    disk -> Objects.requireNonNullElse(disk.vm(), disk.name()),
                    TreeMap::new,
                    Collectors.toList()));
    Map<UUID, Restores.Stored> found = new LinkedHashMap<>();
    byName.forEach((name, disks) ->
        ReplicaVm.named(inventory, name).stream()
            .filter(vm -> !Collections.disjoint(vm.disks(), disks) && hasName(vm, name))
            .forEach(vm -> found.computeIfAbsent(vm.key(), _ -> describe(name, vm))));
    List<Restores.Stored> all = new ArrayList<>(found.values());
    for (ReplicaDisk disk : inventory.disks()) {
      if (disk.vm() == null && isFormerDisk(disk) && all.stream().noneMatch(vm -> has(vm, disk))) {
        addFormerDisk(disk, all);
      }
    }
    return all;
  }

  private static boolean has(Restores.Stored vm, ReplicaDisk disk) {
    Restores.Point point = vm.point();
    return point != null
        && point.disks().stream().anyMatch(each -> each.replica().equals(disk.name()));
  }

  /// A disk that was sent on its own after it had left its VM. Its name alone selects that VM.
  private void addFormerDisk(ReplicaDisk disk, List<Restores.Stored> all) {
    UUID snapshot = before == null ? disk.current() : lastUntil(disk, before);
    ReplicaVm own =
        ReplicaVm.named(inventory, disk.name()).stream()
            .filter(vm -> vm.id() == null && vm.disks().equals(List.of(disk)))
            .findFirst()
            .orElse(null);
    if (own != null
        && snapshot != null
        && inventory
            .stateOf(snapshot)
            .filter(state -> state.files().containsKey(ReplicaState.DEFINITION))
            .isEmpty()) {
      all.add(describe(disk.name(), own, snapshot));
    } else {
      warnings.accept(
          "the replica '%s' is left out; it comes back with an earlier snapshot of its former VM"
              .formatted(disk.name()));
    }
  }

  /// A disk that has left a VM keeps the name which that VM had then.
  private static boolean hasName(ReplicaVm vm, String name) {
    return vm.disks().stream()
        .max(
            Comparator.comparing(
                disk -> Objects.requireNonNullElse(disk.currentCreated(), Instant.MIN)))
        .filter(disk -> name.equals(Objects.requireNonNullElse(disk.vm(), disk.name())))
        .isPresent();
  }

  private boolean isFormerDisk(ReplicaDisk disk) {
    return disk.snapshots().stream()
        .flatMap(each -> inventory.stateOf(each.id()).stream())
        .flatMap(state -> state.disks().stream())
        .flatMap(member -> inventory.disk(member.disk()).stream())
        .anyMatch(other -> other.vm() != null);
  }

  private Restores.Stored describe(String name, ReplicaVm vm) {
    return describe(name, vm, before == null ? null : lastUntil(vm, before));
  }

  /// @param snapshot null for the current one, or if none is early enough
  private Restores.Stored describe(String name, ReplicaVm vm, @Nullable UUID snapshot) {
    try {
      Restores.Point point = Problems.guard(() -> point(name, vm, snapshot)).orElse(null);
      String disk =
          point == null ? vm.disks().getFirst().name() : point.disks().getFirst().replica();
      int depth = vm.disks().stream().mapToInt(this::cloneDepth).max().orElse(0);
      return new Restores.Stored(
          name,
          vm.key(),
          vm.id(),
          snapshot == null ? null : "#" + snapshot,
          point,
          null,
          reader.settings(disk),
          depth,
          history(vm));
    } catch (CancelledException e) {
      throw e;
    } catch (VarveException e) {
      return new Restores.Stored(name, vm.key(), vm.id(), null, null, e, null, 0, List.of());
    }
  }

  Restores.Stored describe(Restores.Stored stored, Restores.State state) {
    ReplicaVm vm =
        ReplicaVm.named(inventory, stored.name()).stream()
            .filter(each -> each.key().equals(stored.key()))
            .findFirst()
            .orElseThrow(() ->
                new BusyException(
                    ProblemCode.CONFLICT,
                    "VM '%s' has changed in %s while it was read".formatted(stored.name(), source),
                    "Repeat the command."));
    return describe(stored.name(), vm, UUID.fromString(state.selector().substring(1)));
  }

  /// The states are judged by their first disks.
  private List<Restores.State> history(ReplicaVm vm) {
    List<ReplicaState> states = definedStates(vm);
    List<Restores.State> history = new ArrayList<>();
    for (int i = 0; i < states.size(); i++) {
      ReplicaState.Member first = states.get(i).disks().getFirst();
      ReplicaDisk disk = inventory.disk(first.disk()).orElse(null);
      ReplicaSnapshot own = disk == null ? null : disk.snapshot(first.snapshot()).orElse(null);
      if (disk != null && own != null) {
        UUID next =
            i + 1 < states.size()
                ? states.get(i + 1).disks().getFirst().snapshot()
                : disk.current();
        history.add(
            new Restores.State(
                "#" + own.id(), own.name(), own.created(), bypasses(disk, next, own)));
      }
    }
    return history;
  }

  /// True if a snapshot is known not to descend from another one.
  private static boolean bypasses(
      ReplicaDisk disk, @Nullable UUID snapshot, ReplicaSnapshot other) {
    Set<UUID> seen = new HashSet<>();
    ReplicaSnapshot at = disk.snapshot(snapshot).orElse(null);
    while (at != null && !at.equals(other) && seen.add(at.id())) {
      at = disk.snapshot(at.parent()).orElse(null);
    }
    return at == null && !seen.isEmpty();
  }

  private static List<ReplicaState> definedStates(ReplicaVm vm) {
    return vm.states().stream()
        .filter(each -> each.files().containsKey(ReplicaState.DEFINITION))
        .toList();
  }

  private Optional<Restores.Point> point(String name, ReplicaVm vm, @Nullable UUID earlier)
      throws IOException {
    if (before != null && earlier == null) {
      return Optional.empty();
    }
    Restores.Spec spec =
        Restores.Spec.of(source, name, "").snapshot(earlier == null ? null : "#" + earlier).build();
    RestorePoint point = RestorePoint.select(inventory, spec, vm, null);
    String definition = StoredMachine.definition(reader, point.state());
    List<String> missing = new ArrayList<>();
    if (definition != null) {
      VmConnector.summarize(definition).ifPresent(summary -> missing.addAll(summary.disks()));
      point.disks().forEach(disk -> missing.remove(disk.device()));
    }
    List<UUID> origins =
        point.disks().stream()
            .map(disk -> inventory.disk(disk.replica()).flatMap(it -> it.snapshot(disk.snapshot())))
            .map(snapshot -> snapshot.orElseThrow().origin())
            .toList();
    UUID writer =
        inventory.disk(point.disks().getFirst().replica()).map(ReplicaDisk::source).orElse(null);
    return Optional.of(
        new Restores.Point(
            point.name(), point.taken(), point.disks(), origins, writer, definition, missing));
  }

  /// The first disk's snapshot, on whichever branch the VM was at that time.
  private @Nullable UUID lastUntil(ReplicaVm vm, Instant time) {
    List<ReplicaState> states = definedStates(vm);
    if (states.isEmpty()) {
      return lastUntil(vm.disks().getFirst(), time);
    }
    ReplicaState state =
        select(states, ReplicaState::taken, time, each -> each.vm() + "@" + each.name());
    return state == null ? null : state.disks().getFirst().snapshot();
  }

  private @Nullable UUID lastUntil(ReplicaDisk disk, Instant time) {
    ReplicaSnapshot snapshot =
        select(
            disk.snapshots(),
            ReplicaSnapshot::created,
            time,
            each -> disk.name() + "@" + each.name());
    return snapshot == null ? null : snapshot.id();
  }

  private <T> @Nullable T select(
      List<T> oldestFirst, Function<T, Instant> taken, Instant time, Function<T, String> label) {
    Chronology.Choice<T> choice = Chronology.before(time, oldestFirst, taken, taken, now);
    choice.warnings(label).forEach(warnings);
    return choice.state();
  }

  private int cloneDepth(ReplicaDisk disk) {
    Set<String> seen = new HashSet<>();
    ReplicaDisk at = disk;
    while (at != null && seen.add(at.name()) && !at.snapshots().isEmpty()) {
      UUID parent = at.snapshots().getFirst().parent();
      at =
          parent == null
              ? null
              : inventory.disks().stream()
                  .filter(each -> each.snapshot(parent).isPresent())
                  .findFirst()
                  .orElse(null);
    }
    return seen.size() - 1;
  }
}
