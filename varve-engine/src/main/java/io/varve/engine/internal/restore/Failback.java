// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.restore;

import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.diff.CopyOfSnapshot;
import io.varve.engine.internal.job.OperationRunner;
import io.varve.engine.internal.lifecycle.GenerationRow;
import io.varve.engine.internal.lifecycle.ReplicaRow;
import io.varve.engine.internal.lifecycle.RestoreRow;
import io.varve.engine.internal.machine.RegisteredVm;
import io.varve.engine.internal.machine.VmCatalog;
import io.varve.engine.internal.machine.VmConnector;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.pool.Fence;
import io.varve.engine.internal.pool.LayerFiles;
import io.varve.engine.internal.pool.Ownership;
import io.varve.engine.internal.pool.PoolDirectory;
import io.varve.engine.internal.replication.ReplicationDependencies;
import io.varve.engine.internal.replication.TreeFetch;
import io.varve.engine.internal.schedule.EngineServices;
import io.varve.engine.internal.tree.AutomaticNames;
import io.varve.engine.internal.tree.ResolvedDisk;
import io.varve.engine.internal.tree.Resolver;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.VmCloneChange;
import io.varve.engine.model.VmDiskView;
import io.varve.engine.model.VmRevertSpec;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.model.VmStatus;
import io.varve.engine.model.VmView;
import io.varve.engine.recovery.Restores;
import io.varve.engine.replica.ReplicaInventory;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.replica.ReplicaSnapshot;
import io.varve.engine.replica.ReplicaState;
import io.varve.engine.vm.NewVm;
import io.varve.engine.vm.VmFile;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Restores a VM into the disks that it had on this host before it ran elsewhere. It copies only
/// the snapshots that they lack, and keeps their present state as a snapshot on a side branch.
///
/// It deletes nothing and stores no progress, so an interrupted failback is run again. The
/// generation rises last: until then, this host cannot move the replica.
final class Failback {
  private static final String DIVERGED = "before-failback";

  private final Context context;
  private final EngineServices services;
  private final Restores.Spec spec;
  private final ReplicaReader reader;
  private final RestorePoint point;
  private final @Nullable StoredMachine machine;
  private final VmConnector connector;
  private final PoolDirectory poolDir;
  private final OperationRunner operations;
  private final TreeFetch tree;
  private final RestoreLosses losses;

  /// The selected disks, with their names on this host.
  private final List<Restores.Disk> disks = new ArrayList<>();

  /// Those that were found here.
  private final List<DiskAddress> existing = new ArrayList<>();

  private final Set<UUID> common = new HashSet<>();
  private @Nullable VmView vm;

  Failback(
      ReplicationDependencies replication,
      EngineServices services,
      VmConnector connector,
      Restores.Spec spec,
      ReplicaReader reader,
      RestorePoint point,
      @Nullable StoredMachine machine) {
    this.context = replication.context();
    this.services = services;
    this.connector = connector;
    this.spec = spec;
    this.reader = reader;
    this.point = point;
    this.machine = machine;
    this.poolDir = replication.resolver().pool(spec.pool());
    this.operations = replication.operations();
    this.tree = new TreeFetch(replication, services, reader, poolDir);
    this.losses = new RestoreLosses(context.config().progress());
  }

  Restores.Plan run(boolean dryRun) throws IOException {
    ReplicaInventory inventory = reader.list();
    findDisks(inventory);
    findVm();
    String address = spec.mode() == Restores.Mode.DISKS_ONLY ? null : domain();
    List<VmCloneChange> changes =
        address == null
            ? List.of()
            : VmConnector.factory(address).preview(newVm(disk -> poolDir.file(disk.name())));
    Stream.concat(reader.limitations().stream(), point.warnings().stream()).forEach(this::warn);
    List<ReplicaSnapshot> missing = missing(inventory);
    if (!dryRun) {
      List<DiskAddress> targets = fetch(missing);
      // The transfer has verified only the changes, not the data that this host already had.
      targets.stream().filter(each -> existing.contains(each.diskOnly())).forEach(tree::verify);
      context.step("failback", "revert");
      // The copy may have taken hours.
      findVm();
      keepDiverged();
      revert(targets);
      if (address != null) {
        VmConnector.factory(address).define(newVm(disk -> services.disks().path(addressOf(disk))));
      }
      context.step("failback", "generation");
      new RestoredIdentity(context, spec, point.vm()).recordGeneration(disks);
      if (address != null && spec.mode() == Restores.Mode.START) {
        VmConnector.factory(address).start();
      }
    }
    return new Restores.Plan(
        point.name(),
        point.taken(),
        disks,
        missing.stream().map(ReplicaSnapshot::name).distinct().toList(),
        address,
        machine == null ? List.of() : machine.files().stream().map(VmFile::name).toList(),
        changes,
        losses.lost(),
        Map.of());
  }

  private DiskAddress addressOf(Restores.Disk disk) {
    return DiskAddress.disk(poolDir.row().name(), disk.name());
  }

  private void warn(String text) {
    context.config().progress().warning(text);
  }

  /// Finds each replica's disk by their common snapshots, because either may have been renamed.
  private void findDisks(ReplicaInventory inventory) throws IOException {
    Map<DiskRow, Map<UUID, SnapshotRow>> local = localSnapshots(inventory);
    for (Restores.Disk disk : point.disks()) {
      List<ReplicaSnapshot> theirs = inventory.disk(disk.replica()).orElseThrow().snapshots();
      List<Map.Entry<DiskRow, Map<UUID, SnapshotRow>>> related =
          local.entrySet().stream()
              .filter(each ->
                  theirs.stream()
                      .map(ReplicaSnapshot::origin)
                      .anyMatch(each.getValue()::containsKey))
              .toList();
      Map.Entry<DiskRow, Map<UUID, SnapshotRow>> found =
          related.stream()
              .filter(each -> related.size() == 1 || each.getKey().name().equals(disk.name()))
              .findFirst()
              .orElse(null);
      if (found == null) {
        requireNew(disk, related.size());
        disks.add(disk);
        continue;
      }
      RestoreRow.requireComplete(context, found.getKey());
      operations.requireWritable(new ResolvedDisk(poolDir, found.getKey()));
      disks.add(
          new Restores.Disk(
              disk.device(), disk.replica(), disk.snapshot(), disk.size(), found.getKey().name()));
      existing.add(addressOf(disks.getLast()));
      for (ReplicaSnapshot each : theirs) {
        SnapshotRow own = found.getValue().get(each.origin());
        if (own != null) {
          tree.reuse(each.id(), own);
          common.add(each.id());
        }
      }
    }
    if (existing.isEmpty()) {
      throw new RefusedException(
          ProblemCode.NOT_THE_BASE,
          "no disk in pool '%s' has a snapshot in common with %s/%s"
              .formatted(spec.pool(), spec.source(), spec.vm()),
          "Name the pool that has the VM's disks, or restore without --failback.");
    }
  }

  private void requireNew(Restores.Disk disk, int related) {
    if (related > 1) {
      throw new RefusedException(
          ProblemCode.CONFLICT,
          "%d disks have snapshots of the replica '%s'".formatted(related, disk.replica()),
          "Rename the right one to '%s'.".formatted(disk.name()));
    }
    if (context.read(tx -> tx.disk(poolDir.row().id(), disk.name())).isPresent()) {
      throw new RefusedException(
          ProblemCode.NOT_THE_BASE,
          "%s has no snapshot in common with the replica '%s'"
              .formatted(addressOf(disk), disk.replica()),
          "Restore the VM into another pool, without --failback.");
    }
  }

  /// The snapshots of the pool's disks by their ids and origins, without replicas. A copy has the
  /// origins of its original, so it counts only if it has sent to a selected replica itself.
  private Map<DiskRow, Map<UUID, SnapshotRow>> localSnapshots(ReplicaInventory inventory)
      throws IOException {
    Set<UUID> origins =
        point.disks().stream()
            .flatMap(disk -> inventory.disk(disk.replica()).orElseThrow().snapshots().stream())
            .map(ReplicaSnapshot::origin)
            .collect(Collectors.toSet());
    Map<DiskRow, Map<UUID, SnapshotRow>> local = new LinkedHashMap<>();
    for (DiskRow disk : context.read(tx -> tx.disksOfPool(poolDir.row().id()))) {
      List<SnapshotRow> rows = context.read(tx -> tx.snapshots(disk.id()));
      if ((GenerationRow.isCopy(context, disk)
              && rows.stream().map(SnapshotRow::id).noneMatch(origins::contains))
          || context.read(tx -> ReplicaRow.of(tx, disk)).isPresent()) {
        continue;
      }
      Map<UUID, SnapshotRow> snapshots = new HashMap<>();
      for (SnapshotRow row : rows) {
        if (row.kind() == SnapshotKind.STORAGE) {
          snapshots.put(row.id(), row);
          snapshots.put(
              Objects.requireNonNullElse(CopyOfSnapshot.origin(context, poolDir, row), row.id()),
              row);
        }
      }
      local.put(disk, snapshots);
    }
    return local;
  }

  private static Set<DiskAddress> disksOf(VmView view) {
    return view.disks().stream()
        .map(VmDiskView::disk)
        .filter(Objects::nonNull)
        .map(DiskAddress::parse)
        .collect(Collectors.toSet());
  }

  /// Refuses unless nothing writes to the disks.
  private void findVm() throws IOException {
    UUID id = point.vm().id();
    // It may have detached every disk that it has in common with the replica.
    String sameId = id == null ? null : new VmCatalog(context).name(id).orElse(null);
    List<VmView> users =
        services.vms().list().stream()
            .filter(each ->
                each.name().equals(sameId) || !Collections.disjoint(disksOf(each), existing))
            .toList();
    if (users.size() > 1) {
      throw new RefusedException(
          ProblemCode.CONFLICT,
          "the disks belong to several VMs here: "
              + users.stream().map(VmView::name).collect(Collectors.joining(", ")),
          "Detach them from all but one.");
    }
    for (VmView each : users) {
      if (each.status() != VmStatus.OFF && each.status() != VmStatus.UNREACHABLE) {
        throw new RefusedException(
            ProblemCode.VM_RUNS,
            "VM '%s' is not shut down on this host".formatted(each.name()),
            "Shut it down. Its present state is kept as a snapshot.");
      }
      vm = each;
    }
    for (DiskAddress disk : existing) {
      LayerFiles.requireUnwritten(services.disks().path(disk));
    }
  }

  /// The address of the domain to redefine.
  private String domain() throws IOException {
    RegisteredVm entry = vm == null ? null : connector.catalog().find(vm.name()).orElse(null);
    if (machine == null
        || entry == null
        || !entry.hasDefinition()
        || !entry.address().equals(entry.guestAddress())) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          machine == null
              ? "the replica of %s@%s has no libvirt definition".formatted(spec.vm(), point.name())
              : "no registered libvirt domain opens the files of these disks",
          "Add --disks-only, which leaves the definition on this host as it is.");
    }
    return entry.address();
  }

  /// The snapshots to copy, parents first. Ancestors of common ones were deleted here, and stay so.
  private List<ReplicaSnapshot> missing(ReplicaInventory inventory) {
    List<ReplicaSnapshot> missing = new ArrayList<>();
    for (Restores.Disk disk : disks) {
      List<ReplicaSnapshot> all = inventory.disk(disk.replica()).orElseThrow().snapshots();
      Set<@Nullable UUID> known = new HashSet<>(common);
      Set<@Nullable UUID> branch = new HashSet<>(Set.of(disk.snapshot()));
      for (ReplicaSnapshot each : all.reversed()) {
        if (known.contains(each.id())) {
          known.add(each.parent());
        }
        if (branch.contains(each.id())) {
          branch.add(each.parent());
        }
      }
      all.stream()
          .filter(each -> branch.contains(each.id()) && !common.contains(each.id()))
          .filter(each -> each.id().equals(disk.snapshot()) || !known.contains(each.id()))
          .forEach(missing::add);
    }
    return missing;
  }

  /// Returns the selected snapshot of each disk.
  private List<DiskAddress> fetch(List<ReplicaSnapshot> missing) throws IOException {
    ReplicaInventory inventory =
        tree.begin(
            disks.stream().collect(Collectors.toMap(Restores.Disk::replica, Restores.Disk::name)));
    List<UUID> selected = disks.stream().map(Restores.Disk::snapshot).toList();
    for (ReplicaSnapshot each : missing) {
      copy(
          selected.contains(each.id()),
          tree.replicaOf(each) + "@" + each.name(),
          () -> tree.copy(each));
    }
    for (ReplicaState state : inventory.states()) {
      copy(
          state.contains(selected.getFirst()),
          "the VM state of %s@%s".formatted(state.vm(), state.name()),
          () -> tree.copyState(state, false));
    }
    Map<UUID, DiskAddress> copies = tree.copies();
    return selected.stream().map(id -> Objects.requireNonNull(copies.get(id))).toList();
  }

  private void copy(boolean needed, String item, Fence.Action action) throws IOException {
    if (needed) {
      action.run();
    } else if (RestoreFetch.damageOf(action) != null) {
      losses.lost(item);
    }
  }

  private void keepDiverged() {
    Set<DiskAddress> left = new HashSet<>(existing);
    Set<String> taken = new HashSet<>();
    Stream.concat(existing.stream(), Stream.ofNullable(vm).flatMap(each -> disksOf(each).stream()))
        .flatMap(disk -> services.snapshots().list(disk.diskOnly()).stream())
        .forEach(each -> taken.add(each.name()));
    String name = AutomaticNames.free(DIVERGED, taken::contains);
    if (vm != null) {
      services
          .vms()
          .snapshot(vm.name(), name, VmSnapshotSpec.FORCED.withKind(SnapshotKindChoice.STORAGE))
          .disks()
          .forEach(each -> left.remove(DiskAddress.parseDisk(each.disk())));
    }
    left.forEach(disk -> services.snapshots().create(disk, name, SnapshotKindChoice.AUTO));
    warn("the state that this host had is kept as @" + name);
  }

  /// Atomic, unless the VM has gained or lost a disk.
  private void revert(List<DiskAddress> targets) throws IOException {
    Set<DiskAddress> restored =
        targets.stream().map(DiskAddress::diskOnly).collect(Collectors.toSet());
    VmView own = vm;
    if (own != null
        && disksOf(own).equals(restored)
        && targets.stream().map(Resolver::snapshotName).distinct().count() == 1) {
      String problem =
          services
              .vms()
              .revert(own.name(), Resolver.snapshotName(targets.getFirst()), VmRevertSpec.PLAIN)
              .problem();
      if (problem != null && !problem.equals(own.problem())) {
        warn(problem);
      }
      return;
    }
    for (DiskAddress target : targets) {
      services.snapshots().revert(target, null);
      if (own == null
          ? !existing.contains(target.diskOnly())
          : !disksOf(own).contains(target.diskOnly())) {
        Ownership.of(poolDir.folder()).giveOwnerTo(services.disks().path(target.diskOnly()));
      }
    }
    if (own != null) {
      disksOf(own).stream()
          .filter(disk -> !restored.contains(disk))
          .forEach(disk ->
              warn("%s is not part of the restored VM, and stays as it is".formatted(disk)));
      if (machine == null) {
        warn(
            "the list of disks, the UEFI variables and the TPM state of VM '%s' stay as they are"
                .formatted(own.name()));
      }
    }
  }

  private NewVm newVm(Function<Restores.Disk, Path> file) {
    StoredMachine stored = Objects.requireNonNull(machine);
    Map<String, Path> files = new HashMap<>();
    for (Restores.Disk disk : disks) {
      if (files.put(disk.device(), file.apply(disk)) != null) {
        throw new RefusedException(
            ProblemCode.VM_REFUSED,
            "the replica does not record a valid device for " + disk.replica(),
            "Add --disks-only.");
      }
    }
    return new NewVm(
            stored.definition(),
            files,
            stored.files(),
            spec.trusted(),
            true,
            stored.identity(),
            spec.exclude())
        .withNewGeneration();
  }
}
