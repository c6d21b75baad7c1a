// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.machine;

import io.varve.engine.BusyException;
import io.varve.engine.Pause;
import io.varve.engine.ProblemCode;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.pool.EngineCall;
import io.varve.engine.internal.tree.OwnFiles;
import io.varve.engine.internal.tree.Resolver;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.StoredVm;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmFactory;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmIdentity;
import io.varve.engine.vm.VmState;
import io.varve.image.ImageInUseException;
import io.varve.image.storage.FileKey;
import io.varve.image.storage.ImageUse;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Connects to VMs, and finds the VM that has a layer open as a disk. Files are compared by
/// identity, because a VM may have opened one by another path.
///
/// Thread-safe.
public final class VmConnector {
  private static final Duration OPEN_TIMEOUT = Duration.ofSeconds(5);
  private static final Duration POLL_INTERVAL = Duration.ofMillis(50);

  private final VmCatalog catalog;
  private final OwnFiles files;
  private final VmLocator locator;
  private final DiskWriters writers;

  public VmConnector(VmCatalog catalog, OwnFiles files, DiskWriters writers) {
    this.writers = writers;
    this.catalog = catalog;
    this.files = files;
    this.locator = new VmLocator(catalog, files);
  }

  /// @throws io.varve.engine.InvalidRequestException if no driver accepts the address
  public static void requireAddress(String address) {
    if (!ServerAddress.is(address) || address.equals(ServerAddress.SCHEME)) {
      VmLinks.of(address);
    }
  }

  /// Returns the address of another VM on the same hypervisor.
  public static String addressBeside(String address, String name) {
    int colon = address.indexOf(':');
    return address.substring(0, colon + 1)
        + VmLinks.of(address).beside(address.substring(colon + 1), name);
  }

  /// Every VM of the hypervisor that an address refers to.
  public static List<VmIdentity> identities(String address) throws VmException {
    return VmLinks.identities(address);
  }

  /// Deletes a VM's stored definition from its hypervisor, if it has one.
  public static void deleteDefinition(String address) throws IOException {
    try (RunningVm vm = VmLinks.connect(address)) {
      StoredVm stored = vm.stored();
      if (stored != null) {
        stored.delete();
      }
    }
  }

  /// Returns the candidate addresses of the VM that runs in a process.
  public static List<String> addressesOf(long process) {
    return VmLinks.addressesOf(process);
  }

  public DiskWriters writers() {
    return writers;
  }

  public VmCatalog catalog() {
    return catalog;
  }

  /// Connects to the writer of a registered VM's disks.
  public Runner connect(String name) throws IOException {
    RegisteredVm entry = catalog.require(name);
    if (!entry.hasDefinition()) {
      return open(entry);
    }
    Runner guest = locator.connect(entry);
    if (entry.address().equals(entry.guestAddress())) {
      return guest;
    }
    guest.close();
    return open(catalog.require(name));
  }

  /// The registered VM that has this identity; empty if there is none.
  ///
  /// @param address any address on the same hypervisor
  public Optional<RegisteredVm> registered(String address, VmIdentity identity) throws IOException {
    return catalog.all().stream()
        .filter(entry -> VmLocator.isAt(entry, address, identity))
        .findFirst();
  }

  /// Connects to a VM's hypervisor, even if its disks are served.
  public Runner connectGuest(String name) throws IOException {
    RegisteredVm entry = catalog.require(name);
    return entry.hasDefinition()
        ? locator.connect(entry)
        : open(new RegisteredVm(name, entry.guestAddress()));
  }

  /// Like [#connectGuest], but does not record that the hypervisor has renamed the VM.
  public Runner findGuest(String name) throws IOException {
    RegisteredVm entry = catalog.require(name);
    return entry.hasDefinition() ? locator.find(entry) : connectGuest(name);
  }

  /// Returns the name to pass to [#connect] for the writer of a VM's disks: the address of its
  /// server, or else the VM's own name.
  public String writerOf(String vm) throws IOException {
    String address = catalog.find(vm).map(RegisteredVm::address).orElse(vm);
    return ServerAddress.is(address) ? ServerAddress.server(address) : vm;
  }

  /// Returns the factory that defines and starts the VM at an address.
  public static VmFactory factory(String address) throws VmException {
    return VmLinks.factory(address);
  }

  /// Connects to the writer of a VM's disks, which is its hypervisor or a server.
  public Runner open(RegisteredVm entry) throws VmException {
    return ServerAddress.is(entry.address())
        ? connect(entry, address -> ServedVm.connect(writers, address))
        : connect(entry);
  }

  /// Connects to the server from which a running VM gets a disk.
  public Runner serverOf(String vm, Resolver.Found disk) throws VmException {
    String server = writers.serverOf(disk);
    if (server == null || writers.isGone(server)) {
      throw new BusyException(
          ProblemCode.BUSY,
          "VM '%s' gets disk '%s' from varve serve, which does not have it open"
              .formatted(vm, disk.address()),
          "Start the server, and check that the disk is attached: varve attach " + disk.address());
    }
    return open(new RegisteredVm(server, server));
  }

  /// Connects to a hypervisor.
  public static Runner connect(RegisteredVm entry) throws VmException {
    return connect(entry, VmLinks::connect);
  }

  private interface Connector {
    RunningVm connect(String address) throws VmException;
  }

  /// A VM that was unreachable is not contacted again during the same engine call.
  private static Runner connect(RegisteredVm entry, Connector connector) throws VmException {
    entry.requireIntact();
    VmException earlierFailure = EngineCall.silent(entry.address());
    if (earlierFailure != null) {
      throw new VmException(
          String.valueOf(earlierFailure.getMessage()), earlierFailure.cure(), earlierFailure);
    }
    try {
      return new Runner(entry.name(), connector.connect(entry.address()));
    } catch (VmGoneException e) {
      // A server is not a registered VM.
      throw entry.name().equals(entry.address()) ? e : e.known(entry.name());
    } catch (VmException e) {
      EngineCall.isSilent(entry.address(), e);
      throw e;
    }
  }

  /// Connects to the VM that has this file open as a disk; null if no known VM has. `varve serve`
  /// counts as a VM here.
  public @Nullable Runner of(Path file) throws IOException {
    Runner found = attached(file);
    for (RegisteredVm entry : found == null ? catalog.all() : List.<RegisteredVm>of()) {
      found = connectIfOpen(file, entry);
      if (found != null) {
        break;
      }
    }
    return found;
  }

  /// Connects to the writer that the disk's attachment names, if it has this file open.
  public @Nullable Runner attached(Path file) throws IOException {
    String server = serverOf(file);
    return server == null ? null : connectIfOpen(file, new RegisteredVm(server, server));
  }

  private @Nullable String serverOf(Path file) throws IOException {
    Resolver.Found disk = files.disk(file);
    return disk == null ? null : writers.serverOf(disk);
  }

  private @Nullable Runner connectIfOpen(Path file, RegisteredVm entry) throws IOException {
    Runner runner = tryConnect(entry);
    if (runner == null) {
      return null;
    }
    boolean found = false;
    try {
      found = disk(runner, file).isPresent();
      return found ? runner : null;
    } catch (VmException _) {
      // It has just stopped, or does not report its disks.
      return null;
    } finally {
      if (!found) {
        runner.close();
      }
    }
  }

  /// Connects to the VM that has this file open.
  ///
  /// @param refusal the caller's failure to open the file; rethrown if no VM is found that holds it
  /// @throws BusyException if the holder is an unregistered VM (the error explains how to register
  ///   it), if the disk's VM is unreachable, or if the server is still opening the file
  public Runner holding(Path file, ImageInUseException refusal) throws IOException {
    Runner runner = of(file);
    if (runner != null) {
      return runner;
    }
    String server = serverOf(file);
    if (server != null && !writers.isGone(server)) {
      return server(file, server, refusal);
    }
    requireOwnerReachable(file, refusal);
    for (long process : ImageUse.holders(file)) {
      for (String address : VmLinks.addressesOf(process)) {
        throw new BusyException(
            ProblemCode.BUSY,
            file + " is open in an unregistered VM (process " + process + ")",
            "Register it to work on its disks while it runs: varve vm add NAME " + address,
            refusal);
      }
      if (isVm(process)) {
        throw new BusyException(
            ProblemCode.BUSY,
            file + " is open in an unregistered VM (process " + process + ")",
            "Register it to work on its disks while it runs: varve vm add NAME --libvirt DOMAIN, or"
                + " --qmp SOCKET. If QEMU has no monitor for Varve, restart it with -qmp"
                + " unix:SOCKET,server=on,wait=off.",
            refusal);
      }
    }
    throw refusal;
  }

  /// Like [#holding], for a VM that is running and has opened the file itself.
  public Runner hypervisorHolding(Path file, ImageInUseException refusal) throws IOException {
    Runner runner = holding(file, refusal);
    try {
      if (runner.isServer() || runner.vm().state() == VmState.OFF) {
        throw refusal;
      }
      return runner;
    } catch (IOException | RuntimeException e) {
      runner.close();
      throw e;
    }
  }

  /// Reports a registered VM that had this disk and does not respond. It would otherwise be
  /// mistaken for an unknown program.
  private void requireOwnerReachable(Path file, ImageInUseException refusal) throws IOException {
    LayerRow layer = files.layer(file);
    for (RegisteredVm entry : catalog.all()) {
      if (layer != null && !ServerAddress.is(entry.address()) && catalog.had(entry, layer.disk())) {
        try (Runner runner = connect(entry.name())) {
          runner.vm().disks();
        } catch (VmGoneException _) {
          // It is off, so another program has the file open.
        } catch (VmException e) {
          e.addSuppressed(refusal);
          throw new BusyException(
              ProblemCode.BUSY,
              "%s is in use, and its VM '%s' cannot be reached: %s"
                  .formatted(file, entry.name(), e.getMessage()),
              e.cure(),
              e);
        }
      }
    }
  }

  /// Connects to the server that holds the file. After a restart its clients reconnect, and it
  /// reports a disk only once that is open, so this polls.
  private Runner server(Path file, String address, ImageInUseException refusal) throws IOException {
    long end = System.nanoTime() + OPEN_TIMEOUT.toNanos();
    while (System.nanoTime() < end) {
      Runner server = connectIfOpen(file, new RegisteredVm(address, address));
      if (server != null) {
        return server;
      }
      if (serverOf(file) == null) {
        // Its last client has just disconnected.
        throw refusal;
      }
      Pause.REAL.pause(POLL_INTERVAL);
    }
    throw new BusyException(
        ProblemCode.BUSY, "varve serve is opening " + file, "Retry in a moment.", refusal);
  }

  private static boolean isVm(long process) {
    return ProcessHandle.of(process)
        .flatMap(handle -> handle.info().command())
        .map(command -> Path.of(command).getFileName().toString())
        .filter(name -> name.startsWith("qemu-system-") || name.equals("qemu-kvm"))
        .isPresent();
  }

  /// Returns null if the VM is unreachable. [#holding] reports that if the file is one of its
  /// disks.
  private @Nullable Runner tryConnect(RegisteredVm entry) throws IOException {
    try {
      return entry.hasDefinition() ? connect(entry.name()) : open(entry);
    } catch (VmException _) {
      return null;
    }
  }

  /// Finds the disk of a VM that has this file open.
  public static Optional<VmDisk> disk(Runner runner, Path file) throws IOException {
    FileKey key = FileKey.of(file);
    // A server may have thousands of disks, and uses the same paths as this engine.
    List<VmDisk> disks = runner.vm().disks();
    Optional<VmDisk> named = disk(disks.stream().filter(disk -> disk.file().equals(file)), key);
    return named.isPresent() ? named : disk(disks.stream(), key);
  }

  private static Optional<VmDisk> disk(Stream<VmDisk> among, FileKey key) throws IOException {
    for (VmDisk disk : (Iterable<VmDisk>) among::iterator) {
      if (Files.exists(disk.file()) && FileKey.of(disk.file()).equals(key)) {
        return Optional.of(disk);
      }
    }
    return Optional.empty();
  }
}
