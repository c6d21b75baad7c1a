// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.serve;

import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// The operations with which a server reverts the disks of a running guest. Thread-safe; throws
/// [io.varve.engine.VarveException].
public interface GuestHost {
  /// Pauses, resumes and resets a VM.
  interface Guest {
    /// The address to pass to [#reach].
    String address();

    boolean runs();

    /// True if the VM has ended.
    boolean isGone();

    /// Pauses the guest, and returns once all its submitted writes are flushed.
    void pause();

    /// Resets the guest. A paused VM stays paused.
    void reset();

    void resume();
  }

  /// Finds the VM that uses these served disks.
  ///
  /// @param vm its registered name
  /// @param socket the server's NBD socket
  /// @throws io.varve.engine.RefusedException if it cannot be found
  Guest find(String vm, List<String> disks, Path socket);

  /// The addresses of the domains of libvirt that are registered, or are clients of a server.
  List<String> domains();

  /// A domain that is paused when the connection to a disk has ended.
  ///
  /// @param disks that it has from the server; none if it is off, or waits for the server by itself
  /// @param paused see [io.varve.engine.vm.RunningVm#isPausedByServer]
  record Pausing(List<String> disks, boolean paused) {}

  /// @param socket the server's NBD socket
  Pausing pausing(String domain, Path socket);

  /// Resumes and thaws the guests of interrupted snapshots, if they respond. Returns their
  /// addresses.
  ///
  /// @param socket the server's NBD socket
  List<String> thawLeft(Path socket);

  /// The VM with this address, which may have ended.
  Guest reach(String address);

  /// @throws io.varve.engine.RefusedException if the revert would change the size of a disk
  /// @throws io.varve.engine.NotFoundException if a disk has no such snapshot
  void requireSameSize(List<String> disks, String snapshot);

  /// Atomically reverts disks that no process has open.
  ///
  /// @param keepAs see [io.varve.engine.vm.ServingWriter#revert]
  void revert(
      String vm,
      List<String> disks,
      String snapshot,
      @Nullable String keepAs,
      @Nullable Instant keepUntil);

  /// Returns the disks' active layers, after recovering any interrupted operations.
  List<Path> files(List<String> disks);
}
