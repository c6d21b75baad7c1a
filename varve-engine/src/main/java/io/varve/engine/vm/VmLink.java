// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Predicate;

/// The driver for one kind of VM. Implementations are found by [java.util.ServiceLoader], have a
/// public constructor without parameters, and may be called from any thread.
public interface VmLink {
  /// The word before the colon in the address of a VM, such as `qmp` or `libvirt`.
  String scheme();

  /// Connects to a VM.
  ///
  /// @param where the address without scheme and colon: a socket, the name of a domain
  /// @throws VmGoneException if no such VM is running, and its disks are unknown
  /// @throws VmException if it cannot be reached but may be running
  RunningVm connect(String where) throws VmException;

  /// Returns the address of another VM on the same hypervisor: that of its definition, or of the
  /// monitor socket with which the user should start it.
  ///
  /// @param where the address of an existing VM, without scheme and colon
  /// @param name the other VM's name
  default String beside(String where, String name) {
    throw new UnsupportedOperationException(scheme() + " keeps no definitions");
  }

  /// True if VMs of this kind have a stored definition and a [VmIdentity].
  default boolean storesDefinitions() {
    return false;
  }

  /// Every VM of the hypervisor that an address refers to.
  ///
  /// @param where an address without scheme and colon; that VM need not exist
  default List<VmIdentity> identities(String where) throws VmException {
    return List.of();
  }

  /// The local connection that the user has chosen for the hypervisor's own tools. Empty if there
  /// is none, or if it is the one of an address that names no connection.
  default Optional<String> defaultConnection(Map<String, String> environment) throws IOException {
    return Optional.empty();
  }

  /// Creates the VM at an address from a stored definition.
  ///
  /// @param where an address without scheme and colon; that VM need not exist
  /// @throws VmException unless [#storesDefinitions]
  default VmFactory factory(String where) throws VmException {
    throw new VmException(
        "Varve cannot create VMs of kind '" + scheme() + "'", "Start the VM yourself.");
  }

  /// Derives the addresses (`scheme:where`) of a VM from the process that has a disk open. They are
  /// only candidates, which appear in messages and are probed to find the VM of a served disk.
  /// Empty if in doubt.
  List<String> addressesOf(long process);

  /// Like [VmFactory#summarize], without an address. Empty unless this driver can tell that the
  /// definition is one of its own.
  default Optional<VmFactory.Summary> summarize(String definition) throws VmException {
    return Optional.empty();
  }

  /// Closes the connections that the driver keeps for reuse.
  default void closeIdle() {}

  /// The VMs of this host whose definitions name a served disk, and contain that text. It waits for
  /// no daemon, because a VM connects to its disks while it is being started.
  default List<DiskClient> diskClients(String text) throws IOException {
    return List.of();
  }

  /// The stored definitions in the hypervisor that an address refers to.
  ///
  /// @param ids selects VMs by [VmIdentity#id]
  default List<DefinedVm> definedVms(String where, Predicate<String> ids) throws VmException {
    return List.of();
  }

  /// The storage pools of the hypervisor that an address refers to.
  default List<StoragePool> storagePools(String where) throws VmException {
    return List.of();
  }

  /// Why a VM of the hypervisor that an address refers to cannot start with a network.
  default Optional<VmNetwork.Fault> networkFault(String where, VmNetwork network)
      throws VmException {
    return Optional.empty();
  }

  /// Those of these networks that the hypervisor of an address has.
  default List<Network> networks(String where, List<String> names) throws VmException {
    return List.of();
  }

  /// Makes the hypervisor's hook refuse to start a VM on these files.
  ///
  /// @param vm its name in Varve
  /// @param originals the creation times of the files from before its adoption. They identify the
  ///   VM if it is defined again with another id
  /// @return the record, whose deletion ends that; empty if there is no hook
  default Optional<Path> refuseStartOn(
      String where, VmIdentity identity, String vm, List<Path> files, List<Instant> originals)
      throws VmException {
    return Optional.empty();
  }

  /// Creates a network from an untrusted description, or adds its fixed leases and DNS hosts to the
  /// one of that name. Then starts it and enables its autostart, as far as the description has
  /// them.
  ///
  /// @param where any address on the hypervisor
  /// @param trusted see [NewVm#trusted]
  /// @param dryRun only compare
  default Comparison restoreNetwork(String where, Network network, boolean trusted, boolean dryRun)
      throws VmException {
    throw new VmException("Varve cannot create networks of kind '" + scheme() + "'", "");
  }

  /// The storage pools that have a disk or a medium of the VM at an address.
  default List<UsedPool> storagePoolsOf(String where) throws VmException {
    return List.of();
  }

  /// Like [#restoreNetwork], for a storage pool. It changes no directory that exists.
  ///
  /// @param reserved directories in which it defines no pool
  default Comparison restoreStoragePool(
      String where, UsedPool pool, List<Path> reserved, boolean dryRun) throws VmException {
    throw new VmException("Varve cannot create storage pools of kind '" + scheme() + "'", "");
  }

  /// What the hypervisor has set up for a VM outside its definition.
  ///
  /// @param networks those of its networks that exist
  record Surroundings(
      String uuid, boolean autostart, List<Network> networks, List<UsedPool> storagePools) {}

  /// A storage pool that a VM uses.
  ///
  /// @param type in the hypervisor's terms, such as `dir`
  /// @param path of its directory; empty if it has none
  /// @param mountPoint of the file system with that directory; empty if it is unknown
  record UsedPool(
      String name,
      String type,
      String path,
      String mountPoint,
      boolean active,
      boolean autostart) {}

  /// A virtual network of a hypervisor.
  record Network(String name, String definition, boolean active, boolean autostart) {}

  /// A drive in the stored definition of any VM of a hypervisor.
  record DomainFile(VmIdentity vm, DiskReference reference) {}

  /// A directory whose files a hypervisor lists as volumes, and offers to delete.
  ///
  /// @param removal the command that makes it forget the directory, and deletes no file
  /// @param restored only a backup has named it, so it is no evidence that the directory is for
  ///   images
  record StoragePool(String name, Path directory, String removal, boolean restored) {}
}
