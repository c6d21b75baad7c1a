// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.relocate;

import io.varve.engine.AlreadyExistsException;
import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.JobRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.access.guard.NextStartGuard;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.lifecycle.RestoreRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.UnknownReaders;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.state.StateFolder;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.internal.store.tree.OwnFiles;
import io.varve.engine.internal.store.tree.Policy;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.Relocation;
import io.varve.engine.policy.Verb;
import io.varve.engine.serve.ExportConfig;
import io.varve.engine.vm.ServedDisk;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmStorage;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.storage.ImageUse;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;

/// Checks that a family can move to another pool, and finds the VMs of its disks. Changes nothing.
final class MovePlan {
  private final Resolver resolver;
  private final OperationRunner operations;
  private final VmConnector connector;
  private final Context context;
  private final PoolDirectory from;
  private final PoolDirectory to;
  private final UUID family;
  private final FamilyRows rows;
  private final Map<UUID, MoveFamily.Member> members = new LinkedHashMap<>();

  MovePlan(
      Context context,
      Resolver resolver,
      OperationRunner operations,
      VmConnector connector,
      ResolvedDisk found,
      PoolDirectory to) {
    this.resolver = resolver;
    this.operations = operations;
    this.connector = connector;
    this.context = context;
    this.from = found.poolDir();
    this.to = to;
    this.family = found.disk().family();
    this.rows = FamilyRows.read(context, from, family);
    for (DiskRow disk : rows.disks()) {
      members.put(disk.activeLayer(), new MoveFamily.Member(disk.activeLayer(), null, null, null));
    }
  }

  List<MoveFamily.Member> members() {
    return List.copyOf(members.values());
  }

  private String address(DiskRow disk) {
    return new ResolvedDisk(from, disk).address();
  }

  /// @param wanted the ids of the disks that the user named
  /// @return the disks that would move
  List<Relocation.Disk> check(Set<UUID> wanted, boolean withClones) throws IOException {
    RelocationsImpl.virtualPool(resolver, from.row().name());
    if (!withClones) {
      requireNoOthers(wanted);
    }
    if (!rows.frozen().isEmpty()) {
      Policy.require(context, to, Verb.STORAGE_SNAPSHOT);
    }
    requireFreeNames();
    requireNoJobs();
    requireFiles();
    findVms();
    List<Relocation.Disk> disks = new ArrayList<>();
    for (DiskRow disk : rows.disks()) {
      disks.add(check(disk));
    }
    return disks;
  }

  private void requireNoOthers(Set<UUID> wanted) {
    List<DiskRow> others = rows.disks().stream().filter(d -> !wanted.contains(d.id())).toList();
    if (others.isEmpty()) {
      return;
    }
    DiskRow own =
        rows.disks().stream().filter(disk -> wanted.contains(disk.id())).findFirst().orElseThrow();
    Family tree = context.read(tx -> Family.read(tx, family));
    boolean isClone =
        tree.chain(own.activeLayer()).stream().anyMatch(layer -> !layer.disk().equals(own.id()));
    throw new RefusedException(
        ProblemCode.NOT_ALLOWED_HERE,
        "disk '%s' shares layers with %s%s"
            .formatted(
                address(own),
                others.stream().limit(5).map(this::address).collect(Collectors.joining(", ")),
                others.size() > 5 ? " and " + (others.size() - 5) + " more" : ""),
        "Move them all with --with-clones, or make each clone independent first: varve clone"
            + " flatten "
            + address(isClone ? own : others.getFirst()));
  }

  private void requireFreeNames() {
    for (DiskRow disk : rows.disks()) {
      if (context.read(tx -> tx.disk(to.row().id(), disk.name())).isPresent()) {
        throw nameTaken(to, disk.name(), address(disk));
      }
    }
  }

  static AlreadyExistsException nameTaken(PoolDirectory pool, String name, String moving) {
    return new AlreadyExistsException(
        ProblemCode.DISK_EXISTS,
        "pool '%s' would have two disks named '%s'".formatted(pool.row().name(), name),
        "Rename one first: varve disk rename %s NEW-NAME".formatted(moving));
  }

  /// A job changes layers without holding the family's lock.
  private void requireNoJobs() {
    for (JobRow job : context.read(tx -> tx.jobsOfFamily(from.row().id(), family))) {
      if (!job.state().ended()) {
        throw new BusyException(
            ProblemCode.BUSY,
            "a %s job on %s has not finished".formatted(job.kind(), job.subject()),
            "Finish it with varve job run. If it is paused or blocked, see varve job list.");
      }
    }
  }

  private void requireFiles() throws IOException {
    for (LayerRow layer : rows.layers()) {
      try (Qcow2Layer open = LayerFiles.openToInspect(from.file(layer))) {
        LayerFiles.requireLayer(open, layer.id());
      }
      if (Files.exists(to.file(layer))) {
        throw new AlreadyExistsException(
            ProblemCode.FILE_EXISTS,
            "pool '%s' already has the file %s".formatted(to.row().name(), to.file(layer)),
            "Examine the pool: varve doctor " + to.row().name());
      }
    }
    UnknownReaders.of(context, from).requireNone(rows.layers());
  }

  private void findVms() throws IOException {
    VmCatalog catalog = connector.catalog();
    for (RegisteredVm vm : catalog.all()) {
      boolean had = rows.disks().stream().anyMatch(disk -> catalog.had(vm, disk.id()));
      if (had || vm.hasDefinition()) {
        try (VmSession session = connector.hypervisor(vm.name())) {
          findDevices(session);
        } catch (VmGoneException _) {
          // It is off, and has no definition to update.
        } catch (VmException e) {
          if (had) {
            throw e;
          }
          context.warn("VM '%s' was not checked for these disks".formatted(vm.name()), e);
        }
      }
    }
  }

  private void findDevices(VmSession session) throws IOException {
    for (ServedDisk served : session.vm().served()) {
      if (rows.disks().stream()
          .anyMatch(disk -> List.of(disk.name(), address(disk)).contains(served.name()))) {
        throw served(
            served.name(), "varve detach %s --vm %s".formatted(served.name(), session.name()));
      }
    }
    List<VmDisk> devices = new ArrayList<>(session.vm().disks());
    session.vm().references().forEach(reference -> devices.add(reference.disk()));
    for (VmDisk device : devices) {
      LayerRow layer = new OwnFiles(context).layer(device.file());
      if (layer == null || !layer.family().equals(family)) {
        continue;
      }
      MoveFamily.Member known = members.get(layer.id());
      MoveFamily.Member found =
          new MoveFamily.Member(layer.id(), session.name(), device.device(), device.file());
      if (known == null || !device.writable() || (known.vm() != null && !known.equals(found))) {
        throw cannotFollow(session, device, "read-only, a snapshot, or shared with another device");
      }
      NextStartGuard.requireNotSavedToFile(session);
      if (ImageUse.of(from.file(layer)).written()) {
        requireBlockCopy(session, device);
      }
      members.put(layer.id(), found);
    }
  }

  private static void requireBlockCopy(VmSession session, VmDisk device) throws VmException {
    for (VmStorage.Drive drive : Handover.storageOf(session).drives()) {
      String obstacle = drive.obstacle();
      if (obstacle != null && drive.disk().device().equals(device.device())) {
        throw cannotFollow(session, device, obstacle);
      }
    }
    Handover.requireCopyable(session, device.device());
  }

  private static RefusedException cannotFollow(VmSession session, VmDisk device, String why) {
    return new RefusedException(
        ProblemCode.VM_REFUSED,
        "%s of VM '%s' cannot follow %s to another pool (%s)"
            .formatted(device.device(), session.name(), device.file(), why),
        why.equals(VmStorage.Drive.NOT_STORED)
            ? "Add it there first: virsh attach-disk --config."
            : "Remove the device from the VM first.");
  }

  private static RefusedException served(String disk, String command) {
    return new RefusedException(
        ProblemCode.VM_REFUSED,
        "clients of varve serve request disk '%s' by its name".formatted(disk),
        "Shut its VM down, detach it, and attach it again after the move: " + command);
  }

  private Relocation.Disk check(DiskRow disk) throws IOException {
    operations.requireNameUnused(new ResolvedDisk(from, disk));
    RestoreRow.requireComplete(context, disk);
    RestoreRow.requireUnclaimed(context, to.row().id(), disk.name());
    if (ExportConfig.read(context.config().home()).words().contains(address(disk))) {
      throw served(address(disk), "varve detach " + address(disk));
    }
    MoveFamily.Member member = Objects.requireNonNull(members.get(disk.activeLayer()));
    Path active = from.file(PoolDirectory.fileName(disk.activeLayer()));
    if (member.vm() == null) {
      LayerFiles.requireUnwritten(active);
    }
    boolean running = ImageUse.of(active).written();
    String vm = member.vm();
    if (running && vm != null) {
      MappedHoles.requireFew(active, address(disk), vm);
    }
    boolean copied = !LayerTransfer.isOnFileSystemOf(active, to.folder());
    long bytes = 0;
    for (LayerRow layer : rows.layers()) {
      // The first disk stands for the layers of deleted ones.
      boolean own =
          layer.disk().equals(disk.id())
              || (disk.equals(rows.disks().getFirst())
                  && rows.disks().stream().noneMatch(each -> each.id().equals(layer.disk())));
      if (own && (copied || (running && layer.id().equals(disk.activeLayer())))) {
        try (Qcow2Layer open = LayerFiles.openToInspect(from.file(layer))) {
          bytes += open.storage().allocatedBytes();
        }
      }
    }
    for (SavedVmState state : StateFolder.of(context, from).startingWith(Set.of(disk.id()))) {
      bytes += state.memory() == null ? 0 : state.allocatedBytes();
    }
    return new Relocation.Disk(
        member.device(),
        address(disk),
        to.row().name() + "/" + disk.name(),
        rows.snapshots().stream()
            .filter(snapshot -> snapshot.disk().equals(disk.id()))
            .map(SnapshotRow::name)
            .toList(),
        bytes,
        running);
  }
}
