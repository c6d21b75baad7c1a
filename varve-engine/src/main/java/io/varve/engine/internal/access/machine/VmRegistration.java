// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.machine;

import io.varve.engine.AlreadyExistsException;
import io.varve.engine.ProblemCode;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Waits;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmIdentity;
import io.varve.engine.vm.VmState;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/// Registers a VM, and refuses a second name for it: operations under two names would not find each
/// other's journal entries.
public record VmRegistration(Context context, VmConnector connector) {
  /// How long a QEMU that has just started may take to open its monitor.
  private static final Duration STARTUP_TIMEOUT = Duration.ofSeconds(2);

  private static final Duration POLL_INTERVAL = Duration.ofMillis(50);

  public void add(RegisteredVm vm) throws IOException {
    VmCatalog catalog = connector.catalog();
    boolean expected = catalog.paths().isExpected(vm.name());
    if (expected || catalog.find(vm.name()).map(RegisteredVm::isDamaged).orElse(true)) {
      requireNotRegistered(vm, disks(vm));
    }
    if (expected) {
      catalog.move(vm);
    } else {
      catalog.add(vm);
    }
  }

  /// The writable disks of a running VM; empty if it does not respond.
  private List<VmDisk> disks(RegisteredVm vm) throws IOException {
    for (long left = STARTUP_TIMEOUT.dividedBy(POLL_INTERVAL); ; left--) {
      try (VmSession session = connector.writer(vm)) {
        return running(session);
      } catch (VmGoneException _) {
        if (left == 0) {
          return List.of();
        }
      } catch (VmException _) {
        return List.of();
      }
      Waits.pause(context.config(), POLL_INTERVAL);
    }
  }

  private static List<VmDisk> running(VmSession session) throws VmException {
    List<VmDisk> disks = new ArrayList<>();
    if (session.vm().state() != VmState.OFF) {
      session.vm().disks().stream().filter(VmDisk::writable).forEach(disks::add);
    }
    return disks;
  }

  /// Two VMs never write to the same file at once, so a registered VM that has one of these disks
  /// open is the same VM.
  private void requireNotRegistered(RegisteredVm vm, List<VmDisk> disks) throws IOException {
    for (RegisteredVm known : connector.catalog().all()) {
      if (!known.name().equals(vm.name()) && isSame(known, vm, disks)) {

        throw new AlreadyExistsException(
            ProblemCode.VM_EXISTS,
            "VM '%s' is already registered as '%s'".formatted(vm.name(), known.name()),
            "Use that name, or remove it first: varve vm remove " + known.name() + ".");
      }
    }
  }

  /// A domain is compared by its UUID: the recorded name may belong to another domain by now.
  private boolean isSame(RegisteredVm known, RegisteredVm vm, List<VmDisk> disks)
      throws IOException {
    if (known.hasDefinition()
        && vm.hasDefinition()
        && hypervisorOf(known).equals(hypervisorOf(vm))) {
      try {
        VmIdentity old;
        try (VmSession guest = connector.hypervisor(known)) {
          old = guest.vm().identity();
        } catch (VmGoneException _) {
          // Another domain may have the name of one that is gone.
          old = null;
        }
        connector.identify(known, old);
        try (VmSession added = VmConnector.hypervisor(vm.name(), vm.guestAddress())) {
          return old != null && old.equals(added.vm().identity());
        }
      } catch (VmException _) {
        // Only the addresses and the disks can be compared.
      }
    }
    return known.address().equals(vm.address()) || hasAny(known, disks);
  }

  private static String hypervisorOf(RegisteredVm vm) {
    return VmConnector.addressBeside(vm.guestAddress(), "*");
  }

  private boolean hasAny(RegisteredVm known, List<VmDisk> disks) throws IOException {
    if (disks.isEmpty()) {
      return false;
    }
    try (VmSession session = connector.writer(known.name())) {
      for (VmDisk disk : disks) {
        if (session.vm().state() != VmState.OFF
            && VmConnector.disk(session, disk.file()).isPresent()) {
          return true;
        }
      }
    } catch (VmException _) {
      // The new VM has just responded, so this is not the same one.
    }
    return false;
  }
}
