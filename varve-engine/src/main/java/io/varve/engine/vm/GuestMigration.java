// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import java.nio.file.Path;
import java.util.List;
import java.util.Map;

/// Observes and controls the live migration of a guest. Failures and threads are as in
/// [DiskWriter]; use a second connection during [#send].
public interface GuestMigration {
  /// A live migration that a hypervisor carries out.
  ///
  /// @param tunnel a local socket that leads to the target's hypervisor
  /// @param hypervisor the URI to open there
  /// @param files the target's path of each active layer, by its path here
  /// @param sockets the target's NBD socket, by its path here
  record Transfer(Path tunnel, String hypervisor, Map<Path, Path> files, Map<Path, Path> sockets) {}

  GuestPhase phase() throws VmException;

  /// Aborts an outgoing migration, without waiting for it to end.
  void cancel() throws VmException;

  /// The devices whose file is one of these and may be read through the page cache. The target of a
  /// migration may have stale pages of such a file.
  default List<String> cachedDevices(List<Path> files) throws VmException {
    return List.of();
  }

  /// Moves the guest and its definition to another host, and returns when it runs there. After a
  /// failure the guest may be on either host. Refuses files that QEMU reads through the page cache.
  default void send(Transfer transfer) throws VmException {
    throw new VmException("this kind of VM is migrated by the program that started it", "");
  }

  /// Bytes of memory that an outgoing migration has sent, and that it still has to send.
  record Progress(long done, long remaining) {}

  default Progress progress() throws VmException {
    return new Progress(0, 0);
  }
}
