// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.machine;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.EngineCall;
import io.varve.engine.internal.store.tree.OwnFiles;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.vm.Comparison;
import io.varve.engine.vm.DiskClient;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.StoredVm;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmFactory;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmIdentity;
import io.varve.engine.vm.VmLink;
import io.varve.engine.vm.VmLink.DomainFile;
import io.varve.engine.vm.VmLink.StoragePool;
import io.varve.engine.vm.VmNetwork;
import io.varve.image.storage.FileKey;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Connects to a VM's hypervisor, or to the writer of its disks. Thread-safe.
public final class VmConnector {

  private final VmCatalog catalog;
  private final Context context;
  private final VmLocator locator;
  private final DiskWriters writers;

  public VmConnector(Context context, DiskWriters writers) {
    this.writers = writers;
    this.catalog = new VmCatalog(context);
    this.context = context;
    this.locator = new VmLocator(catalog, new OwnFiles(context));
  }

  /// @throws io.varve.engine.InvalidRequestException if no driver accepts the address
  public static void requireAddress(String address) {
    if (!ServerAddress.is(address) || address.equals(ServerAddress.SCHEME)) {
      VmLinks.of(address);
    }
  }

  /// Returns the address of another VM on the same hypervisor.
  public static String addressBeside(String address, String name) {
    return VmLinks.addressBeside(address, name);
  }

  /// Every VM of the hypervisor that an address refers to.
  public static List<VmIdentity> identities(String address) throws VmException {
    return VmLinks.identities(address);
  }

  /// True if its hypervisor has any VM with the name in this address.
  public static boolean isTaken(String address) throws VmException {
    return identities(address).stream()
        .anyMatch(other -> addressBeside(address, other.name()).equals(address));
  }

  /// See [VmLink#defaultConnection].
  public static Optional<String> defaultConnection(String address, Map<String, String> environment)
      throws IOException {
    return VmLinks.storesDefinitions(address)
        ? VmLinks.of(address).defaultConnection(environment)
        : Optional.empty();
  }

  /// See [io.varve.engine.vm.VmLink#diskClients].
  public static List<DiskClient> diskClients(String text) throws IOException {
    return VmLinks.diskClients(text);
  }

  /// The files in all stored definitions of the hypervisor that an address refers to.
  public static List<DomainFile> definedFiles(Context context, String address) throws IOException {
    return new StoredDefinitions(context)
        .readDefinitions(address, _ -> true).stream()
            .flatMap(
                vm -> vm.references().stream().map(each -> new DomainFile(vm.identity(), each)))
            .toList();
  }

  /// See [io.varve.engine.vm.VmLink#storagePools].
  public static List<StoragePool> storagePools(String address) throws VmException {
    return VmLinks.of(address).storagePools(address.substring(address.indexOf(':') + 1));
  }

  /// See [io.varve.engine.vm.VmLink#networkFault].
  public static Optional<VmNetwork.Fault> networkFault(String address, VmNetwork network)
      throws VmException {
    return VmLinks.of(address).networkFault(address.substring(address.indexOf(':') + 1), network);
  }

  /// See [VmLink#summarize].
  public static Optional<VmFactory.Summary> summarize(String definition) throws VmException {
    return VmLinks.summarize(definition);
  }

  /// See [VmLink#networks].
  public static List<VmLink.Network> networks(String address, List<String> names)
      throws VmException {
    return VmLinks.of(address).networks(address.substring(address.indexOf(':') + 1), names);
  }

  /// See [VmLink#refuseStartOn].
  public static Optional<Path> refuseStartOn(
      RegisteredVm vm, VmIdentity identity, List<Path> files, List<Instant> originals)
      throws VmException {
    String address = vm.guestAddress();
    return VmLinks.of(address)
        .refuseStartOn(
            address.substring(address.indexOf(':') + 1), identity, vm.name(), files, originals);
  }

  /// See [VmLink#restoreNetwork].
  public static Comparison restoreNetwork(
      String address, VmLink.Network network, boolean trusted, boolean dryRun) throws VmException {
    return VmLinks.of(address)
        .restoreNetwork(address.substring(address.indexOf(':') + 1), network, trusted, dryRun);
  }

  /// See [VmLink#storagePoolsOf].
  public static List<VmLink.UsedPool> storagePoolsOf(String address) throws VmException {
    return VmLinks.of(address).storagePoolsOf(address.substring(address.indexOf(':') + 1));
  }

  /// See [VmLink#restoreStoragePool].
  public static Comparison restoreStoragePool(
      String address, VmLink.UsedPool pool, List<Path> reserved, boolean dryRun)
      throws VmException {
    return VmLinks.of(address)
        .restoreStoragePool(address.substring(address.indexOf(':') + 1), pool, reserved, dryRun);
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

  /// The registered VM that has this identity; empty if there is none.
  ///
  /// @param address any address on the same hypervisor
  public Optional<RegisteredVm> registered(String address, VmIdentity identity) throws IOException {
    return catalog.all().stream()
        .filter(entry -> VmLocator.isAt(entry, address, identity))
        .findFirst();
  }

  /// Returns the name to pass to [#writer(String)] for the writer of a VM's disks: the address of
  /// its server, or else the VM's own name.
  public String writerOf(String vm) throws IOException {
    String address = catalog.find(vm).map(RegisteredVm::address).orElse(vm);
    return ServerAddress.is(address) ? ServerAddress.server(address) : vm;
  }

  /// Returns the factory that defines and starts the VM at an address.
  public static VmFactory factory(String address) throws VmException {
    return VmLinks.factory(address);
  }

  /// Connects to the server from which a running VM gets a disk.
  public VmSession serverOf(String vm, ResolvedDisk disk) throws VmException {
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

  /// Connects to the hypervisor at an address, whose VM need not be registered.
  public static VmSession hypervisor(String name, String address) throws VmException {
    return connect(new RegisteredVm(name, address), VmLinks::connect);
  }

  /// Connects to a VM's hypervisor for an operation, even if its disks are served. Records that the
  /// hypervisor has renamed the VM.
  public VmSession hypervisor(String name) throws IOException {
    RegisteredVm entry = catalog.require(name);
    VmSession guest = entry.hasDefinition() ? locator.connect(entry) : hypervisor(entry);
    return changing(guest);
  }

  /// Connects to a VM's hypervisor in order to read. Records nothing.
  public VmSession hypervisor(RegisteredVm vm) throws IOException {
    return vm.hasDefinition()
        ? locator.find(vm)
        : open(new RegisteredVm(vm.name(), vm.guestAddress()));
  }

  /// Connects to the writer of a registered VM's disks, which is its hypervisor or a server.
  public VmSession writer(String name) throws IOException {
    RegisteredVm entry = catalog.require(name);
    if (!entry.isServed()) {
      return hypervisor(name);
    }
    if (entry.hasDefinition()) {
      hypervisor(name).close();
    }
    return writer(catalog.require(name));
  }

  /// The same by the VM's address alone.
  public VmSession writer(RegisteredVm entry) throws VmException {
    return changing(open(entry));
  }

  private VmSession open(RegisteredVm entry) throws VmException {
    return connect(
        entry,
        entry.isServed() ? address -> ServerDisks.connect(writers, address) : VmLinks::connect);
  }

  private VmSession changing(VmSession connection) {
    view().invalidate(connection.name());
    return new VmSession(
        connection.name(), connection.vm(), () -> view().invalidate(connection.name()));
  }

  /// Records a VM's identity and its current name in the hypervisor.
  public void identify(RegisteredVm vm, @Nullable VmIdentity identity) {
    if (vm.hasDefinition()) {
      locator.record(vm, identity);
    }
  }

  public HostView view() {
    return new HostView(context, this);
  }

  public WriterSearch search() {
    return new WriterSearch(this, new OwnFiles(context));
  }

  /// Closes the connections that the drivers keep for reuse.
  public static void closeIdle() {
    VmLinks.closeIdle();
  }

  private interface Connector {
    RunningVm open(String address) throws VmException;
  }

  /// A VM that was unreachable is not contacted again during the same engine call.
  private static VmSession connect(RegisteredVm entry, Connector connector) throws VmException {
    entry.requireIntact();
    VmException earlierFailure = EngineCall.silent(entry.address());
    if (earlierFailure != null) {
      throw new VmException(
          String.valueOf(earlierFailure.getMessage()), earlierFailure.cure(), earlierFailure);
    }
    try {
      return new VmSession(entry.name(), connector.open(entry.address()), () -> {});
    } catch (VmGoneException e) {
      // A server is not a registered VM.
      throw entry.name().equals(entry.address()) ? e : e.known(entry.name());
    } catch (VmException e) {
      EngineCall.isSilent(entry.address(), e);
      throw e;
    }
  }

  /// Finds the disk of a VM that has this file open.
  public static Optional<VmDisk> disk(VmSession session, Path file) throws IOException {
    FileKey key = FileKey.of(file);
    // A server may have thousands of disks, and uses the same paths as this engine.
    List<VmDisk> disks = session.vm().disks();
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
