// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.machine;

import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.vm.GivenDisk;
import io.varve.engine.vm.NoAnswerException;
import io.varve.engine.vm.StoredVm;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmState;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;

/// Adds the server's exports to VMs and removes them again.
public record GivenDisks(
    Context context, Resolver resolver, VmConnector connector, VmDisks vmDisks) {
  private static final String LIBVIRT = "libvirt:";

  public DiskHost.Defined define(String vm, DiskAddress disk, Path socket, boolean served)
      throws IOException {
    DiskHost.Defined defined = change(vm, disk, socket, served);
    // Record now how the VM is reached: the server may be stopped before the next command.
    if (!defined.running() && connector.catalog().find(vm).isPresent()) {
      vmDisks.updateAddress(vm);
    }
    return defined;
  }

  private DiskHost.Defined change(String vm, DiskAddress disk, Path socket, boolean served)
      throws IOException {
    try (VmSession session = connect(vm)) {
      StoredVm stored = session.vm().stored();
      if (stored == null) {
        throw undefined(vm, served);
      }
      GivenDisk given = given(disk, socket);
      String device = served ? take(vm, stored, given) : stored.giveBack(given);
      boolean running = session.vm().state() != VmState.OFF;
      boolean pluggable =
          running
              && served
              && !has(session, given)
              && (!given.isVhost() || session.vm().sharesMemory());
      return new DiskHost.Defined(device, running, pluggable);
    }
  }

  /// Missing access is a warning, because the server can be restarted before the VM starts.
  private String take(String vm, StoredVm stored, GivenDisk given) throws VmException {
    List<String> losses = stored.losses(given);
    String device = stored.take(given);
    if (!losses.isEmpty()) {
      context
          .config()
          .progress()
          .warning(
              "as a vhost-user disk, %s of VM '%s' loses: %s"
                  .formatted(device, vm, String.join("; ", losses)));
    }
    try {
      stored.requireAccess(given);
    } catch (VmException e) {
      context.warn("VM '%s' cannot start with this disk".formatted(vm), e);
    }
    return device;
  }

  private static RefusedException undefined(String vm, boolean served) {
    return new RefusedException(
        ProblemCode.VM_REFUSED,
        "VM '" + vm + "' has no stored definition",
        served
            ? "Add --live to hot-plug the disk. For the VM's next start, use the options that are"
                + " printed without --vm."
            : "Add --live to unplug the disk. For the VM's next start, name the disk's file.");
  }

  /// True if the VM has the disk's file open, or has the disk over the other protocol.
  private static boolean has(VmSession session, GivenDisk given) throws IOException {
    if (session.vm().served().stream()
        .anyMatch(own -> own.name().equals(given.name()) && own.isVhost() != given.isVhost())) {
      return true;
    }
    for (Path file : given.files()) {
      if (VmConnector.disk(session, file).isPresent()) {
        return true;
      }
    }
    return false;
  }

  /// Changes the definition first, so that a guest never has a disk that its next start lacks.
  public DiskHost.Given give(String vm, DiskAddress disk, Path socket) throws IOException {
    try (VmSession session = connect(vm)) {
      GivenDisk given = given(disk, socket);
      StoredVm stored = session.vm().stored();
      if (stored == null) {
        return new DiskHost.Given(
            session.vm().plug(given),
            true,
            null,
            "Its next start needs the options that are printed without --vm.");
      }
      String device = take(vm, stored, given);
      if (session.vm().state() == VmState.OFF) {
        return new DiskHost.Given(device, false, "the VM is off", "Start it.");
      }
      try {
        return new DiskHost.Given(session.vm().plug(given), true, null, null);
      } catch (NoAnswerException e) {
        throw e;
      } catch (VmException e) {
        return new DiskHost.Given(device, false, e.getMessage(), e.cure());
      }
    }
  }

  /// Unplugs first, so that nothing changes if the guest keeps the disk.
  public DiskHost.Taken take(String vm, DiskAddress disk, Path socket) throws IOException {
    try (VmSession session = connect(vm)) {
      GivenDisk given = given(disk, socket);
      StoredVm stored = session.vm().stored();
      boolean runs = session.vm().state() != VmState.OFF;
      String device = runs ? session.vm().unplug(given) : null;
      return new DiskHost.Taken(device, stored == null ? null : stored.remove(given));
    } catch (VmGoneException e) {
      if (connector.catalog().find(vm).isEmpty()) {
        throw e;
      }
      return new DiskHost.Taken(null, null);
    }
  }

  /// Connects to the VM's hypervisor, even if requests for its disks go to the server.
  private VmSession connect(String vm) throws IOException {
    RegisteredVm entry = connector.catalog().find(vm).orElse(null);
    if (entry == null) {
      return connectDomain(vm);
    }
    entry.requireOwned("change its definition");
    return connector.hypervisor(vm);
  }

  /// An unregistered name may be a libvirt domain, or a typing error.
  private static VmSession connectDomain(String vm) throws VmException {
    try {
      return VmConnector.hypervisor(vm, LIBVIRT + vm);
    } catch (VmException e) {
      String cure = "Name a VM in that list, or a libvirt domain.";
      throw new VmException(
          "'%s' is not in 'varve vm list'; %s".formatted(vm, e.getMessage()),
          e instanceof VmGoneException ? cure : (cure + " " + e.cure()).strip(),
          e);
    }
  }

  /// The disk as the server at this socket exports it.
  public GivenDisk given(DiskAddress disk, Path socket) {
    ResolvedDisk found = resolver.disk(disk);
    LayerRow active = Layers.active(context, found.disk());
    List<LayerRow> chain =
        found.poolDir().virtual() ? context.read(tx -> Layers.chain(tx, active)) : List.of(active);
    List<Path> files =
        chain.stream()
            .filter(layer -> layer.disk().equals(found.disk().id()))
            .map(found.poolDir()::file)
            .toList();
    return new GivenDisk(
        new DiskAddress(found.poolDir().row().name(), found.disk().name(), null).toString(),
        socket,
        files);
  }
}
