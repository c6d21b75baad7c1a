// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.machine;

import io.varve.api.snapshot.KindOfSnapshot;
import io.varve.api.vm.CloneOrigin;
import io.varve.api.vm.Consistency;
import io.varve.api.vm.DefinitionChange;
import io.varve.api.vm.DefinitionChangeKind;
import io.varve.api.vm.ExcludedDisk;
import io.varve.api.vm.Vm;
import io.varve.api.vm.VmDisk;
import io.varve.api.vm.VmSnapshot;
import io.varve.api.vm.VmStatus;
import io.varve.api.vm.WithheldEffect;
import io.varve.api.vm.WithheldItem;
import io.varve.engine.Varve;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.PoolView;
import io.varve.engine.model.VmCloneChange;
import io.varve.engine.model.VmDiskView;
import io.varve.engine.model.VmSnapshotView;
import io.varve.engine.model.VmView;
import io.varve.engine.policy.Verb;
import io.varve.engine.policy.Verdict;
import io.varve.engine.view.Internals;
import io.varve.engine.view.Mirrors;
import io.varve.ops.Addresses;
import io.varve.ops.Enums;
import io.varve.ops.sharing.OwnerHosts;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Converts the engine's VMs to results.
public final class VmResults {
  private VmResults() {}

  /// Without its id.
  public static Vm of(VmView vm) {
    return withId(vm, null, null);
  }

  public static Vm of(VmView vm, Varve varve) {
    return withId(
        vm,
        Internals.of(varve).vmDirectory().id(vm.name()).orElse(null),
        Internals.of(varve).mirrors().settings(vm.name()).orElse(null));
  }

  private static Vm withId(VmView vm, @Nullable UUID id, Mirrors.@Nullable Settings mirrors) {
    return new Vm(
        vm.name(),
        vm.address(),
        Enums.convert(vm.status(), VmStatus.class),
        vm.program(),
        vm.disks().stream()
            .map(disk -> new VmDisk(device(disk.device()), disk.file().toString(), disk.disk()))
            .toList(),
        vm.snapshots().stream().map(VmResults::of).toList(),
        excluded(vm.excluded()),
        vm.problem(),
        vm.cure(),
        null,
        id,
        mirrors != null ? Boolean.TRUE : null,
        null,
        mirrors != null && mirrors.direct() ? Boolean.TRUE : null,
        null);
  }

  /// With its host in the cluster.
  public static Vm of(VmView vm, Varve varve, OwnerHosts owners) {
    return of(owners.located(vm), varve).withHost(owners.hostOf(disksInPools(vm)));
  }

  public static VmSnapshot of(VmSnapshotView snapshot) {
    return new VmSnapshot(
        snapshot.name(),
        snapshot.created(),
        snapshot.asked() == null ? null : Enums.convert(snapshot.asked(), Consistency.class),
        snapshot.reached() == null ? null : Enums.convert(snapshot.reached(), Consistency.class),
        snapshot.memoryBytes(),
        snapshot.files(),
        snapshot.program(),
        snapshot.problem(),
        snapshot.parent(),
        snapshot.current(),
        snapshot.excluded(),
        snapshot.detached(),
        snapshot.kind() == null ? null : Enums.convert(snapshot.kind(), KindOfSnapshot.class),
        snapshot.group().isEmpty() ? null : snapshot.group(),
        snapshot.ids());
  }

  public static List<ExcludedDisk> excluded(List<io.varve.engine.model.ExcludedDisk> disks) {
    return disks.stream()
        .map(disk -> new ExcludedDisk(device(disk.device()), disk.source(), disk.writable()))
        .toList();
  }

  public static List<DefinitionChange> changes(List<VmCloneChange> changes) {
    return changes.stream().map(VmResults::change).toList();
  }

  private static DefinitionChange change(VmCloneChange change) {
    VmCloneChange.Withheld item = change.withheld();
    return new DefinitionChange(
        Enums.convert(change.kind(), DefinitionChangeKind.class),
        change.item(),
        change.detail(),
        item == null
            ? null
            : new WithheldItem(
                item.xml(), Enums.convert(item.effect(), WithheldEffect.class), item.applicable()));
  }

  /// The addresses of the VM's disks that are in pools.
  public static List<String> disksInPools(VmView vm) {
    return vm.disks().stream().map(VmDiskView::disk).filter(Objects::nonNull).distinct().toList();
  }

  /// The pools that have a disk of the VM.
  public static List<String> pools(VmView vm) {
    return disksInPools(vm).stream().map(Addresses::pool).distinct().toList();
  }

  /// The names of the pools on external storage.
  public static List<String> externalPools(List<PoolView> pools) {
    return pools.stream()
        .filter(pool -> pool.kind() == io.varve.engine.model.PoolKind.EXTERNAL)
        .map(PoolView::name)
        .toList();
  }

  /// True on external storage, and with two hosts that have no quorum.
  public static boolean takesComputeSnapshots(PoolView pool) {
    Verdict verdict = pool.verbs().get(Verb.COMPUTE_SNAPSHOT);
    return verdict != null && verdict.allowed();
  }

  /// True if a QEMU process has the VM's disks open.
  public static boolean isActive(VmView vm) {
    return switch (vm.status()) {
      case RUNNING, PAUSED, WAITING -> true;
      case OFF, UNREACHABLE, SAVED -> false;
    };
  }

  /// The snapshots with memory that was saved with exactly the disks that the VM has now.
  public static List<String> resumableSnapshots(VmView vm) {
    if (vm.excluded().stream().anyMatch(disk -> disk.affectsMemory())) {
      return List.of();
    }
    return vm.snapshots().stream()
        .filter(each ->
            each.memoryBytes() > 0 && each.excluded().isEmpty() && each.detached().isEmpty())
        .map(VmSnapshotView::name)
        .toList();
  }

  private static @Nullable String device(String name) {
    return name.isEmpty() ? null : name;
  }

  /// A note for each VM that has this disk.
  public static List<String> membership(Varve varve, DiskView disk) {
    return Internals.of(varve).vmDirectory().vmsOf(disk.id()).stream()
        .map(vm -> "disk %s belongs to VM '%s'".formatted(disk.address(), vm))
        .toList();
  }

  /// The origin of each clone, by its name.
  public static Map<String, CloneOrigin> origins(Varve varve) {
    Map<String, CloneOrigin> origins = new TreeMap<>();
    varve
        .vms()
        .lifecycle()
        .origins()
        .forEach((vm, each) ->
            origins.put(
                vm,
                new CloneOrigin(
                    each.template(),
                    each.snapshot(),
                    each.linked(),
                    each.newest(),
                    each.expires())));
    return origins;
  }
}
