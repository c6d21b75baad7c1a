// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.BusyException;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.internal.access.machine.DeletedVms;
import io.varve.engine.internal.access.machine.DeletedVms.Entry;
import io.varve.engine.internal.access.machine.RecordedDisk;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmFirmware;
import io.varve.engine.internal.access.machine.VmMembership;
import io.varve.engine.internal.access.machine.VmNames;
import io.varve.engine.internal.disk.core.DeletedDisks;
import io.varve.engine.internal.store.lifecycle.CloneRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.state.ReturnFiles;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.state.VmStates;
import io.varve.engine.internal.store.tree.Plan;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.DeletePreview;
import io.varve.engine.model.VmDeleteSpec;
import io.varve.engine.text.Names;
import io.varve.engine.view.VmTrash;
import io.varve.engine.vm.VmFile;
import io.varve.engine.vm.VmIdentity;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;

/// Implements [VmTrash].
public record VmTrashImpl(
    Context context, VmConnector connector, VmDeletes deletes, DeletedDisks deletedDisks)
    implements VmTrash {

  @Override
  public Plan plan(String vm, VmDeleteSpec spec) {
    return Problems.guard(() -> deletes.plan(vm, spec));
  }

  @Override
  public Map<DiskAddress, DeletePreview> preview(String vm, VmDeleteSpec spec) {
    return Problems.guard(() -> deletes.preview(vm, spec.force()));
  }

  @Override
  public Result delete(String vm, VmDeleteSpec spec) {
    return Problems.guard(() -> deletes.delete(vm, spec));
  }

  @Override
  public List<Deleted> list() {
    return Problems.guard(() -> {
      List<Entry> entries = new DeletedVms(context).all();
      Set<UUID> deleted = entries.isEmpty() ? Set.of() : deletedDisks.ids();
      List<Deleted> all = new ArrayList<>();
      for (Entry entry : entries) {
        List<RecordedDisk> disks = entry.vm().recordedDisks();
        // A VM whose delete was interrupted is still connected.
        if (connector.catalog().name(entry.id()).isEmpty()
            && disks.stream().allMatch(disk -> deleted.contains(disk.id()) || exists(disk))) {
          all.add(
              new Deleted(
                  entry.id(),
                  entry.vm().name(),
                  Instant.ofEpochMilli(entry.untilMillis()),
                  disks.stream()
                      .collect(
                          Collectors.toMap(
                              it -> Objects.requireNonNull(it.id()),
                              RecordedDisk::address,
                              (first, _) -> first)),
                  entry.expendable()));
        }
      }
      return all;
    });
  }

  private boolean exists(RecordedDisk disk) {
    return new DeletedVms(context).exists(disk);
  }

  @Override
  public Optional<Deleted> find(String name) {
    return Problems.guard(() -> {
      RegisteredVm present = connector.catalog().findListed(name).orElse(null);
      if (present == null) {
        return list().reversed().stream().filter(vm -> vm.name().equals(name)).findFirst();
      }
      if (new DeletedVms(context)
          .interrupted(present, deletes.disks().recordedDisks(present))
          .isPresent()) {
        throw new RefusedException(
            ProblemCode.VM_REFUSED,
            "the delete of VM '%s' was interrupted".formatted(name),
            "Complete it, and then recover the VM: varve vm delete %1$s --yes && varve vm define %1$s"
                .formatted(name));
      }
      return Optional.empty();
    });
  }

  @Override
  public List<String> recover(Deleted vm) {
    return Problems.guard(() -> {
      DeletedVms records = new DeletedVms(context);
      Entry entry =
          records
              .find(vm.id())
              .orElseThrow(() ->
                  new BusyException(
                      ProblemCode.CONFLICT,
                      "VM '%s' was recovered or discarded meanwhile".formatted(vm.name()),
                      "Check the VMs: varve vm list"));
      requirePossible(entry.vm());

      List<RecordedDisk> disks = new ArrayList<>();
      for (RecordedDisk disk : entry.vm().recordedDisks()) {
        disks.add(new RecordedDisk(undelete(disk), disk.id()));
      }
      // Upkeep would delete a recovered clone again.
      for (ResolvedDisk disk :
          DisksById.find(context, disks.stream().map(RecordedDisk::id).toList())) {
        context.write(tx ->
            CloneRow.of(tx, disk.disk(), entry.id())
                .ifPresent(row -> row.withExpiry(null).store(tx, disk.disk())));
      }
      restoreCreatedFiles(entry);
      records.connect(entry, disks);
      return disks.stream().map(RecordedDisk::address).toList();
    });
  }

  private void requirePossible(RegisteredVm vm) throws IOException {
    new VmNames(context, connector).requireFree(vm.name());
    for (RecordedDisk disk : vm.recordedDisks()) {
      List<String> users = new VmMembership(context).vmsOf(Objects.requireNonNull(disk.id()));
      if (!users.isEmpty()) {
        throw new RefusedException(
            ProblemCode.VM_REFUSED,
            "disk '%s' of the deleted VM '%s' belongs to VM '%s' now"
                .formatted(disk.address(), vm.name(), users.getFirst()),
            "Detach it from that VM first.");
      }
    }
    String address = vm.guestAddress();
    for (VmIdentity domain :
        vm.hasDefinition() ? VmConnector.identities(address) : List.<VmIdentity>of()) {
      if (VmConnector.addressBeside(address, domain.name()).equals(address)
          && !domain.id().equals(vm.id())) {
        throw new RefusedException(
            ProblemCode.VM_REFUSED,
            "another domain has the name of the deleted VM '%s'".formatted(vm.name()),
            VmFirmware.RENAME_NAMESAKE);
      }
    }
  }

  /// Returns its address, which has a suffix if another disk has taken its name.
  private String undelete(RecordedDisk disk) throws IOException {
    UUID id = Objects.requireNonNull(disk.id());
    DiskAddress address = DiskAddress.parseDisk(disk.address());
    Resolver resolver = new Resolver(context);
    if (exists(disk)) {
      return resolver.again(id, address).address();
    }
    String name = address.disk();
    for (int i = 2; resolver.idOf(address.pool() + "/" + name).isPresent(); i++) {
      name = Names.withSuffix(address.disk(), "-" + i);
    }
    return deletedDisks.undelete(id, address, name).address();
  }

  /// Copies the UEFI variables of a plain QEMU clone back. A domain gets them with its definition.
  private void restoreCreatedFiles(Entry entry) throws IOException {
    VmStates states = new VmStates(context);
    for (SavedVmState state : states.oldestFirst(states.all()).reversed()) {
      if (entry.id().equals(state.record().vmId())) {
        for (VmFile saved : state.files()) {
          for (VmFile place : entry.created()) {
            if (place.name().equals(saved.name()) && Files.notExists(place.file())) {
              ReturnFiles.replace(saved.file(), place.file());
            }
          }
        }
      }
    }
  }

  @Override
  public void discard(Deleted vm) {
    Problems.guard(() -> {
      DeletedVms records = new DeletedVms(context);
      for (Entry entry : records.find(vm.id()).stream().toList()) {
        for (RecordedDisk disk : entry.vm().recordedDisks()) {
          deletedDisks.discard(Objects.requireNonNull(disk.id()));
        }
        records.remove(entry.id());
      }
      return true;
    });
  }
}
