// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.recovery.Restores;
import io.varve.engine.replica.ReplicaDisk;
import io.varve.engine.replica.ReplicaInventory;
import io.varve.engine.replica.ReplicaSnapshot;
import io.varve.engine.replica.ReplicaState;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// One VM among the replicas of a pool, or a disk without a VM. Several may have the same name.
///
/// @param key selects it as `NAME#KEY`: its id, or without one the id of one of its snapshots
/// @param id its permanent id; null if its sender did not record one
record ReplicaVm(UUID key, @Nullable UUID id, List<ReplicaDisk> disks, List<ReplicaState> states) {

  /// @param resumed a snapshot that an earlier attempt has chosen
  /// @throws RefusedException if the request fits several VMs
  static ReplicaVm select(ReplicaInventory inventory, Restores.Spec spec, @Nullable UUID resumed) {
    List<ReplicaVm> all = named(inventory, spec.vm());
    if (all.isEmpty()) {
      throw notFound(inventory, spec);
    }
    List<ReplicaVm> fitting =
        all.stream().filter(vm -> spec.vmId() == null || vm.key.equals(spec.vmId())).toList();
    if (fitting.isEmpty()) {
      throw new NotFoundException(
          ProblemCode.VM_NOT_FOUND,
          "%s has no VM '%s' with the id %s".formatted(spec.source(), spec.vm(), spec.vmId()),
          choices(all, spec));
    }
    String snapshot = resumed == null ? spec.snapshot() : "#" + resumed;
    if (snapshot != null && snapshot.startsWith("#")) {
      return fitting.stream()
          .max(Comparator.comparingInt(vm -> vm.claim(inventory, snapshot)))
          .orElse(fitting.getFirst());
    }
    if (fitting.size() > 1) {
      throw new RefusedException(
          ProblemCode.CONFLICT,
          "%d VMs or disks in %s have or had the name '%s'"
              .formatted(fitting.size(), spec.source(), spec.vm()),
          choices(fitting, spec));
    }
    return fitting.getFirst();
  }

  /// The replica of a registered VM, even if the source does not know its new name yet.
  static ReplicaVm withId(ReplicaInventory inventory, Restores.Spec spec, UUID id) {
    List<ReplicaDisk> disks =
        inventory.disks().stream().filter(disk -> id.equals(disk.vmId())).toList();
    if (!disks.isEmpty() && (spec.vmId() == null || id.equals(spec.vmId()))) {
      return of(inventory, spec.vm(), id, disks);
    }
    if (named(inventory, spec.vm()).isEmpty()) {
      throw notFound(inventory, spec);
    }
    throw new RefusedException(
        ProblemCode.CONFLICT,
        "the source's '%s' does not have the id of the registered VM (%s)".formatted(spec.vm(), id),
        "Restore it beside that VM, with --pool POOL and --as NAME instead of --replace.");
  }

  /// The highest generation that its replicas follow.
  long generation() {
    return disks.stream().mapToLong(ReplicaDisk::generation).max().orElse(0);
  }

  /// False for a snapshot from a time when its disk belonged to another VM.
  boolean owns(ReplicaInventory inventory, ReplicaSnapshot snapshot) {
    return inventory
        .stateOf(snapshot.id())
        .filter(state -> state.vmId() != null)
        .map(states::contains)
        .orElse(true);
  }

  /// Also the replicas that have left the VM since one of its snapshots.
  List<ReplicaDisk> everyDisk(ReplicaInventory inventory) {
    return inventory.disks().stream()
        .filter(disk ->
            disks.contains(disk) || states.stream().anyMatch(state -> includes(state, disk)))
        .toList();
  }

  /// 2 if the snapshot is its own, 1 if it is only on one of its disks, and otherwise 0.
  private int claim(ReplicaInventory inventory, String selector) {
    return everyDisk(inventory).stream()
        .flatMap(disk -> disk.snapshots().stream())
        .filter(each -> each.matches(selector))
        .mapToInt(each -> owns(inventory, each) ? 2 : 1)
        .max()
        .orElse(0);
  }

  private static boolean includes(ReplicaState state, ReplicaDisk disk) {
    return state.disks().stream().anyMatch(member -> member.disk().equals(disk.name()));
  }

  /// A sender can rename its replicas and assign them to other VMs, so former names count too.
  static List<ReplicaVm> named(ReplicaInventory inventory, String name) {
    List<ReplicaVm> vms = new ArrayList<>();
    Stream.concat(
            inventory.disksOf(name).stream().map(ReplicaDisk::vmId),
            inventory.states().stream()
                .filter(each -> each.vm().equals(name))
                .map(ReplicaState::vmId))
        .filter(Objects::nonNull)
        .distinct()
        .forEach(id -> {
          List<ReplicaDisk> disks =
              inventory.disks().stream().filter(disk -> id.equals(disk.vmId())).toList();
          if (!disks.isEmpty()) {
            vms.add(of(inventory, name, id, disks));
          }
        });
    addWithoutIds(inventory, name, vms);
    for (ReplicaState state : inventory.states().reversed()) {
      if (state.vm().equals(name)
          && !ReplicaState.INHERITED.equals(state.vmId())
          && vms.stream().noneMatch(vm -> vm.states.contains(state))) {
        List<ReplicaDisk> disks =
            inventory.disks().stream().filter(disk -> includes(state, disk)).toList();
        if (!disks.isEmpty()) {
          vms.add(of(inventory, name, state.vmId(), disks));
        }
      }
    }
    for (ReplicaDisk disk : inventory.disks()) {
      if ((disk.name().equals(name) || disk.formerNames().contains(name))
          && vms.stream()
              .noneMatch(vm ->
                  vm.everyDisk(inventory).contains(disk)
                      || (vm.id != null && vm.id.equals(disk.vmId())))) {
        vms.add(
            new ReplicaVm(
                keyOf(disk),
                disk.vmId(),
                List.of(disk),
                inventory.states().stream().filter(state -> includes(state, disk)).toList()));
      }
    }
    return vms;
  }

  /// Without ids, replicas belong to one VM if they share a VM snapshot, or if none of them has
  /// one.
  private static void addWithoutIds(ReplicaInventory inventory, String name, List<ReplicaVm> vms) {
    List<ReplicaDisk> left = new ArrayList<>(inventory.disksOf(name));
    left.removeIf(disk -> disk.vmId() != null);
    vms.forEach(vm -> left.removeAll(vm.everyDisk(inventory)));
    List<ReplicaState> states =
        inventory.states().stream()
            .filter(state ->
                state.disks().size() > 1 || state.files().containsKey(ReplicaState.DEFINITION))
            .toList();
    while (!left.isEmpty()) {
      List<ReplicaDisk> group = new ArrayList<>(List.of(left.removeFirst()));
      for (int i = 0; i < group.size(); i++) {
        ReplicaDisk member = group.get(i);
        List<ReplicaState> own = states.stream().filter(state -> includes(state, member)).toList();
        left.stream()
            .filter(disk ->
                own.isEmpty()
                    ? states.stream().noneMatch(state -> includes(state, disk))
                    : own.stream().anyMatch(state -> includes(state, disk)))
            .forEach(group::add);
        left.removeAll(group);
      }
      vms.add(of(inventory, name, null, group));
    }
  }

  /// A VM that is registered again gets a new id. It keeps the states of its disks unless their id
  /// still has replicas.
  private static ReplicaVm of(
      ReplicaInventory inventory, String name, @Nullable UUID id, List<ReplicaDisk> disks) {
    Set<@Nullable UUID> others = new HashSet<>();
    inventory.disks().stream().map(ReplicaDisk::vmId).filter(Objects::nonNull).forEach(others::add);
    boolean current = disks.stream().anyMatch(disk -> name.equals(disk.vm()));
    List<ReplicaState> states =
        inventory.states().stream()
            .filter(state ->
                (id != null && id.equals(state.vmId()))
                    || (!others.contains(state.vmId())
                        && (current || state.vm().equals(name))
                        && disks.stream().anyMatch(disk -> includes(state, disk))))
            .toList();
    return new ReplicaVm(id == null ? keyOf(disks.getFirst()) : id, id, disks, states);
  }

  private static UUID keyOf(ReplicaDisk disk) {
    return disk.snapshots().isEmpty()
        ? UUID.nameUUIDFromBytes(disk.name().getBytes(StandardCharsets.UTF_8))
        : disk.snapshots().getFirst().id();
  }

  private static String choices(List<ReplicaVm> vms, Restores.Spec spec) {
    return vms.stream()
        .map(vm ->
            "%s/%s#%s (%s)"
                .formatted(
                    spec.source(),
                    spec.vm(),
                    vm.key,
                    vm.disks.stream().map(ReplicaVm::describe).collect(Collectors.joining(", "))))
        .collect(Collectors.joining("; ", "Restore one of: ", "."));
  }

  private static String describe(ReplicaDisk disk) {
    return disk.name()
        + disk.snapshot(disk.current())
            .map(each -> "@" + each.name() + " of " + each.created())
            .orElse("");
  }

  private static NotFoundException notFound(ReplicaInventory inventory, Restores.Spec spec) {
    List<String> names =
        inventory.disks().stream()
            .map(disk -> Objects.requireNonNullElse(disk.vm(), disk.name()))
            .distinct()
            .sorted()
            .toList();
    return new NotFoundException(
        ProblemCode.VM_NOT_FOUND,
        "%s has no copy of a VM '%s'".formatted(spec.source(), spec.vm()),
        names.isEmpty()
            ? "It has no replicas that this key may read. Check the pool and the key's --sender."
            : "Name one of: " + String.join(", ", names) + ".");
  }
}
