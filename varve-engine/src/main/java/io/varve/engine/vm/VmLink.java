// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import java.util.List;

/// Reaches VMs of one kind. Implementations are found by [java.util.ServiceLoader], have a public
/// constructor without parameters, and may be called from any thread.
public interface VmLink {
  /// The word before the colon in the address of a VM, such as `qmp` or `libvirt`.
  String scheme();

  /// Connects to a VM.
  ///
  /// @param where the address without scheme and colon: a socket, the name of a domain
  /// @throws VmGoneException if no such VM runs, and nothing is known of its disks
  /// @throws VmException if it cannot be reached although it may run
  RunningVm connect(String where) throws VmException;

  /// Where another VM of the same program is to be found: its definition, or its monitor once its
  /// user has started it so.
  ///
  /// @param where the address of one, without scheme and colon
  /// @param name of the other
  default String beside(String where, String name) {
    throw new UnsupportedOperationException(scheme() + " keeps no definitions");
  }

  /// True if VMs of this kind have a stored definition and a [VmIdentity].
  default boolean storesDefinitions() {
    return false;
  }

  /// The [VmIdentity#id()] of every VM of the hypervisor that an address refers to.
  ///
  /// @param where an address without scheme and colon; that VM need not exist
  default List<String> ids(String where) throws VmException {
    return List.of();
  }

  /// Creates the VM at an address from a stored definition.
  ///
  /// @param where an address without scheme and colon; that VM need not exist
  /// @throws VmException unless [#storesDefinitions]
  default VmFactory factory(String where) throws VmException {
    throw new VmException(
        "Varve cannot create VMs of kind '" + scheme() + "'", "Start the VM yourself.");
  }

  /// Addresses (`scheme:where`) by which a process that holds a disk may be reached, as far as the
  /// process itself tells. For messages; none in doubt.
  List<String> addressesOf(long process);
}
