// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.shared;

import io.varve.engine.DiskAddress;
import java.util.List;
import java.util.UUID;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/// Reads and changes the owners of disks. Thread-safe; throws [io.varve.engine.VarveException].
///
/// A disk's owner is the host of its owner row, or else the host of its attachment. Each change is
/// one metadata transaction for each pool. [Migrations] and [Takeovers] move disks between hosts.
public interface Owners {
  /// This host.
  Host self();

  /// The owner of a disk, or null if no host owns it.
  @Nullable DiskOwner of(DiskAddress disk);

  /// The owners of the disks in all pools.
  List<DiskOwner> list();

  /// The owners of the disks that a VM had when it was last reached, from any host.
  List<DiskOwner> ofVm(String vm);

  /// Records that a VM on this host uses these disks. A move in progress is kept.
  ///
  /// @throws io.varve.engine.BusyException if another host owns one exclusively
  List<DiskOwner> claim(List<DiskAddress> disks, @Nullable String vm);

  /// Lets this engine and all its views reach the other hosts. Until then, operations that need
  /// another host are refused.
  void connect(OtherHosts hosts);

  /// Takes a snapshot here that another host has requested.
  OtherHosts.Taken take(OtherHosts.Order order);

  /// How the processes of this host read a layer that should only be read through `above`.
  OtherHosts.Readers readers(UUID layer, UUID above);

  /// Records in the shared pools which disks this host's VMs have, and whether they run.
  void recordVms();

  /// A periodic task for a server. It calls [#recordVms], releases the disks that no VM on this
  /// host uses, and updates this host's VMs after other hosts have changed their chains. Its
  /// argument receives a message for each failure.
  Consumer<Consumer<String>> monitor();
}
