// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.cluster;

import io.varve.engine.AlreadyExistsException;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.internal.access.machine.Machine;
import io.varve.engine.internal.access.machine.MachineDisk;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmDisks;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.internal.vm.core.VmsImpl;
import io.varve.engine.shared.Guests;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmGoneException;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/// Implements [Guests].
public final class GuestsImpl implements Guests {
  private final Context context;
  private final Resolver resolver;
  private final VmConnector connector;
  private final VmDisks vmDisks;
  private final VmsImpl vms;
  private final VmCatalog catalog;

  public GuestsImpl(
      Context context, Resolver resolver, VmConnector connector, VmDisks vmDisks, VmsImpl vms) {
    this.context = context;
    this.resolver = resolver;
    this.connector = connector;
    this.vmDisks = vmDisks;
    this.vms = vms;
    this.catalog = connector.catalog();
  }

  @Override
  public List<Registration> registered() {
    return Problems.guard(catalog::all).stream().map(GuestsImpl::registration).toList();
  }

  @Override
  public @Nullable Registration find(String vm) {
    return Problems.guard(() -> catalog.find(vm)).map(GuestsImpl::registration).orElse(null);
  }

  private static Registration registration(RegisteredVm entry) {
    String guest = entry.guestAddress();
    if (!entry.hasHypervisor()) {
      return new Registration(entry.name(), null, null);
    }
    // By its UUID a domain is found after a rename, too.
    String id = entry.id();
    return new Registration(
        entry.name(), id == null ? guest : VmConnector.addressBeside(guest, id), id);
  }

  @Override
  public List<DiskAddress> recordedDisks(String vm) {
    return Problems.guard(() ->
        vmDisks.recordedDisks(catalog.requireListed(vm)).stream()
            .map(disk -> DiskAddress.parse(disk.address()))
            .distinct()
            .toList());
  }

  @Override
  public Inventory inspect(String vm) {
    return Problems.guard(() -> {
      vmDisks.requireFinished(vm);
      catalog.requirePools(vm);
      try (VmSession session = connector.hypervisor(vm)) {
        if (catalog.require(vm).hasHypervisor()) {
          return inventory(vmDisks.read(session));
        }
      } catch (VmGoneException _) {
        // Its guest has left.
      }
      return recorded(vm);
    });
  }

  private Inventory inventory(Machine vm) {
    if (!vm.outside().isEmpty()) {
      VmDisk file = vm.outside().getFirst();
      vmDisks.requireOutside(vm.name(), file);
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "VM '%s' writes to %s, which is in no pool".formatted(vm.name(), file.file()),
          "Move that image into a shared pool; see varve disk adopt --help.");
    }
    Map<DiskAddress, Path> files = new LinkedHashMap<>();
    for (VmDisk each : vm.devices()) {
      vm.disk(each.device())
          .filter(disk -> each.writable() && disk.writer() == MachineDisk.Writer.HYPERVISOR)
          .ifPresent(disk -> files.put(DiskAddress.parse(disk.found().address()), each.file()));
    }
    return new Inventory(
        files, vm.exports().stream().map(disk -> qualified(disk.name())).distinct().toList());
  }

  private DiskAddress qualified(String export) {
    DiskAddress name = DiskAddress.parse(export);
    ResolvedDisk found = resolver.disk(name);
    return new DiskAddress(found.poolDir().row().name(), found.disk().name(), name.snapshot());
  }

  private Inventory recorded(String vm) throws IOException {
    Map<DiskAddress, Path> files = new LinkedHashMap<>();
    List<DiskAddress> served = new ArrayList<>();
    RegisteredVm entry = catalog.require(vm);
    for (ResolvedDisk disk : vmDisks.recordedDisks(entry)) {
      DiskAddress address = DiskAddress.parse(disk.address());
      if (entry.isServed() || connector.writers().serverOf(disk) != null) {
        served.add(address);
      } else {
        files.put(address, disk.poolDir().file(Layers.active(context, disk.disk())));
      }
    }
    return new Inventory(files, served);
  }

  @Override
  public <T> T call(String guest, T ifGone, Request<T> request) {
    return Problems.guard(() -> {
      try (VmSession session = VmConnector.hypervisor(guest, guest)) {
        return request.run(session.vm());
      } catch (VmGoneException _) {
        return ifGone;
      }
    });
  }

  @Override
  public void connect(String vm, String address) {
    disconnect(vm);
    vms.add(vm, address);
    Problems.guard(() -> {
      // A VM that has not connected to the server yet reports no disks.
      catalog.publisher().joinByName(vm);
      try (VmSession session = connector.hypervisor(vm)) {
        catalog.paths().recordFiles(vm, session.vm().files());
      } catch (VmGoneException _) {
        // Its next snapshot records them.
      }
      return true;
    });
  }

  @Override
  public void requireNameFree(String vm, List<DiskAddress> disks) {
    if (find(vm) != null && Collections.disjoint(recordedDisks(vm), disks)) {
      throw new AlreadyExistsException(
          ProblemCode.VM_EXISTS,
          "another VM is registered as '%s' on the target".formatted(vm),
          "Register that one under another name first.");
    }
  }

  @Override
  public void disconnect(String vm) {
    Problems.guard(() -> {
      if (catalog.find(vm).isPresent()) {
        // The connection may still hold disks or a schedule that its rows lack.
        catalog.publisher().converge(null);
      }
      catalog.disconnect(vm);
      return true;
    });
  }
}
