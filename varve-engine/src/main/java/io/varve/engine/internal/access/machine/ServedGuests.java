// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.machine;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.internal.store.pool.EngineCall;
import io.varve.engine.serve.Attachment;
import io.varve.engine.serve.ClientProcess;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.ServedDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmState;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/// Finds the VM that uses disks of the server. Attachments record the client processes, and each VM
/// reports which disks it gets from which socket.
public final class ServedGuests {
  private static final String LIBVIRT = "libvirt:";

  private final VmConnector connector;

  public ServedGuests(VmConnector connector) {
    this.connector = connector;
  }

  /// Asks the server to open the disks of a running guest that has not connected. The caller must
  /// not hold their locks.
  void reserve(Machine machine) throws IOException {
    if (!machine.runs() || machine.exports().isEmpty()) {
      return;
    }
    DiskWriters writers = connector.writers();
    String server =
        machine.isServed() ? machine.address() : writers.serverOf(machine.exports().getFirst());
    try {
      if (server != null) {
        writers.connect(server).reserve(machine.exports().stream().map(ServedDisk::name).toList());
      }
    } catch (VmException _) {
      // An operation that needs a disk reports that it is not open.
    }
    EngineCall.expireReads();
  }

  /// Returns the state that the hypervisor reports for a VM that is not connected to the server.
  /// Returns `OFF` if the hypervisor is unknown or unreachable.
  public static VmState stateBehind(RegisteredVm entry) {
    GuestAddress address = GuestAddress.parse(entry.address());
    if (address == null) {
      return VmState.OFF;
    }
    try (VmSession session = VmConnector.hypervisor(address.guest(), address.guest())) {
      return session.vm().state();
    } catch (VmException _) {
      return VmState.OFF;
    }
  }

  /// Returns the hypervisor address of the VM that has these disks.
  public String find(String vm, List<String> disks, Path socket) throws IOException {
    String address = search(vm, disks, socket);
    if (address == null) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "Varve has the disks of VM '%s', and cannot reach its guest to reset it".formatted(vm),
          "Make it known by its monitor: "
              + addAgain(vm)
              + ". Or shut the VM down, then revert it.");
    }
    return address;
  }

  /// The commands that register the monitor of a VM that is registered only by its disks.
  public static String addAgain(String vm) {
    return "varve vm remove %s, then varve vm add %s --libvirt DOMAIN, or --qmp SOCKET"
        .formatted(vm, vm);
  }

  /// True if a revert could reach this VM's hypervisor in order to reset the guest.
  public boolean isReached(RegisteredVm vm) throws IOException {
    List<String> disks = vm.recordedDisks().stream().map(seen -> seen.address()).toList();
    return !ServerAddress.is(vm.address())
        || search(vm.name(), disks, DiskWriters.nbdSocket(vm.address())) != null;
  }

  private @Nullable String search(String vm, List<String> disks, Path socket) throws IOException {
    RegisteredVm entry = connector.catalog().require(vm);
    GuestAddress own = GuestAddress.parse(entry.address());
    if (own != null) {
      return own.guest();
    }
    for (RegisteredVm each : connector.catalog().all()) {
      if (!ServerAddress.is(each.address()) && has(each.address(), disks, socket)) {
        return each.address();
      }
    }
    for (long process : clients(row -> disks.contains(row.export().toString()))) {
      for (String address : VmConnector.addressesOf(process)) {
        if (has(address, disks, socket)) {
          return address;
        }
      }
    }
    return null;
  }

  public static boolean has(String address, List<String> disks, Path socket) {
    try (VmSession session = VmConnector.hypervisor(address, address)) {
      return inUse(session.vm(), socket).containsAll(disks);
    } catch (IOException | RuntimeException _) {
      // It is not running, or does not respond.
      return false;
    }
  }

  /// The disks that a VM gets from this socket; none while it is off.
  public static List<String> inUse(RunningVm vm, Path socket) throws VmException {
    return vm.state() == VmState.OFF
        ? List.of()
        : vm.served().stream()
            .filter(disk -> disk.nbdSocket().equals(socket))
            .map(ServedDisk::name)
            .toList();
  }

  /// See [io.varve.engine.serve.GuestHost#domains].
  public List<String> domains() throws IOException {
    List<String> addresses = new ArrayList<>();
    connector.catalog().all().forEach(each -> addresses.add(hypervisorAddress(each)));
    clients(_ -> true).forEach(process -> addresses.addAll(VmConnector.addressesOf(process)));
    return addresses.stream().filter(each -> each.startsWith(LIBVIRT)).distinct().toList();
  }

  private static String hypervisorAddress(RegisteredVm vm) {
    GuestAddress served = GuestAddress.parse(vm.address());
    return served == null ? vm.address() : served.guest();
  }

  /// The running processes that this host's attachments record as clients.
  private Set<Long> clients(Predicate<Attachment> which) throws IOException {
    Set<Long> found = new TreeSet<>();
    for (Attachment row : connector.writers().rows().local(null)) {
      for (ClientProcess client : row.clients()) {
        if (which.test(row) && client.isAlive()) {
          found.add(client.pid());
        }
      }
    }
    return found;
  }
}
