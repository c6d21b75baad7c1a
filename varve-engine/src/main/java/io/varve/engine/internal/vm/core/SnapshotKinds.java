// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.access.drift.LayerHeaders;
import io.varve.engine.internal.access.machine.Machine;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.Policy;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.policy.Verb;
import java.io.IOException;
import java.util.List;
import java.util.function.Function;
import java.util.stream.Collectors;

/// Decides the kind of a VM's snapshots. The pools decide that of a new one. An existing one keeps
/// its kind, so a pool whose hosts have changed can have both.
record SnapshotKinds(Context context) {

  /// The kind of a new snapshot of these disks.
  ///
  /// @param unattended a schedule or a replication takes it. On virtual storage they take only
  ///   storage snapshots, which a compute snapshot would block once the pool has a quorum
  /// @throws RefusedException if a pool does not allow that kind
  SnapshotKind choose(
      String vm, List<ResolvedDisk> disks, SnapshotKindChoice choice, boolean unattended) {
    Function<ResolvedDisk, SnapshotKind> wanted =
        disk ->
            switch (choice) {
              case STORAGE -> SnapshotKind.STORAGE;
              case COMPUTE -> SnapshotKind.COMPUTE;
              case AUTO ->
                  unattended && disk.poolDir().virtual()
                      ? SnapshotKind.STORAGE
                      : Policy.snapshotKind(context, disk.poolDir());
            };
    SnapshotKind kind = common(vm, disks, wanted);
    for (ResolvedDisk disk : disks) {
      Policy.require(
          context,
          disk.poolDir(),
          kind == SnapshotKind.STORAGE ? Verb.STORAGE_SNAPSHOT : Verb.COMPUTE_SNAPSHOT);
    }
    return kind;
  }

  /// True if the pools of all these disks allow only compute snapshots.
  boolean areCompute(List<ResolvedDisk> disks) {
    return disks.stream()
        .allMatch(disk -> Policy.snapshotKind(context, disk.poolDir()) == SnapshotKind.COMPUTE);
  }

  /// The kind of a snapshot that the disk has.
  SnapshotKind of(ResolvedDisk disk, String name) {
    return disk.poolDir().virtual()
        ? context
            .read(tx -> tx.snapshot(disk.disk().id(), name))
            .map(SnapshotRow::kind)
            .orElse(SnapshotKind.STORAGE)
        : SnapshotKind.COMPUTE;
  }

  /// The kind of a snapshot that all these disks have.
  ///
  /// @throws RefusedException if it differs between them
  SnapshotKind of(String vm, List<ResolvedDisk> disks, String name) {
    return common(vm, disks, disk -> of(disk, name));
  }

  /// True if it is a compute snapshot on all these disks.
  boolean isCompute(List<ResolvedDisk> disks, String name) {
    return disks.stream().allMatch(disk -> of(disk, name) == SnapshotKind.COMPUTE);
  }

  private static SnapshotKind common(
      String vm, List<ResolvedDisk> disks, Function<ResolvedDisk, SnapshotKind> kindOf) {
    List<ResolvedDisk> compute =
        disks.stream().filter(disk -> kindOf.apply(disk) == SnapshotKind.COMPUTE).toList();
    List<ResolvedDisk> storage = disks.stream().filter(disk -> !compute.contains(disk)).toList();
    if (storage.isEmpty() || compute.isEmpty()) {
      return storage.isEmpty() ? SnapshotKind.COMPUTE : SnapshotKind.STORAGE;
    }
    boolean external = compute.stream().noneMatch(disk -> disk.poolDir().virtual());
    throw new RefusedException(
        ProblemCode.NOT_ALLOWED_HERE,
        (external
                    ? "VM '%s' has disks on virtual storage (%s) and on external storage (%s)"
                    : "VM '%s' has disks with storage snapshots (%s) and with compute snapshots"
                        + " (%s)")
                .formatted(vm, addresses(storage), addresses(compute))
            + ", so their snapshots cannot be atomic",
        "Handle each disk separately (varve snapshot create and revert), or "
            + (external
                ? "import the disks on external storage into a pool on virtual storage."
                : "give their pools the same hosts and witnesses."));
  }

  private static String addresses(List<ResolvedDisk> disks) {
    return disks.stream().map(ResolvedDisk::address).collect(Collectors.joining(", "));
  }

  /// The names of the recorded compute snapshots of these disks.
  List<String> computeNames(List<ResolvedDisk> disks) {
    return disks.stream()
        .flatMap(disk -> context.read(tx -> tx.snapshots(disk.disk().id())).stream())
        .filter(row -> row.kind() == SnapshotKind.COMPUTE)
        .map(SnapshotRow::name)
        .distinct()
        .toList();
  }

  /// Refuses to replace active layers that contain compute snapshots. Each disk's own check finds
  /// those that other programs have taken.
  ///
  /// @param loss what would happen to them, to follow "which"
  void requireNoCompute(Machine vm, List<ResolvedDisk> disks, String loss) throws IOException {
    List<String> names = computeNames(disks);
    if (names.isEmpty() || !anyHasInternalSnapshots(disks)) {
      return;
    }
    String delete =
        names.stream()
            .map(name -> "varve vm delete %s@%s".formatted(vm.name(), name))
            .collect(Collectors.joining("; "));
    String convert =
        "%s them to storage snapshots: varve vm take-in %s. Or delete"
            .formatted(
                areCompute(disks) ? "Add a witness to the pool, and convert" : "Convert",
                vm.name());
    throw new RefusedException(
        ProblemCode.HAS_COMPUTE_SNAPSHOTS,
        "VM '%s' has compute snapshots (@%s), which %s"
            .formatted(vm.name(), String.join(", @", names), loss),
        "%s them: %s".formatted(vm.defined() ? convert : "Delete", delete));
  }

  /// The records outlast snapshots that another program has deleted, or whose image is destroyed.
  private boolean anyHasInternalSnapshots(List<ResolvedDisk> disks) throws IOException {
    for (ResolvedDisk disk : disks) {
      if (LayerHeaders.hasSnapshots(disk.poolDir().file(Layers.active(context, disk.disk())))) {
        return true;
      }
    }
    return false;
  }
}
