// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.serve;

import io.varve.engine.Varve;
import java.nio.file.Path;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// What a server needs to revert the disks of a running guest. Thread-safe; throws
/// [io.varve.engine.VarveException].
public interface GuestHost {
  /// Of an engine that [Varve#open] made.
  static GuestHost of(Varve engine) {
    return ((Provider) engine).guests();
  }

  /// Implemented by the engine.
  interface Provider {
    GuestHost guests();
  }

  /// The processors of a VM, and its reset button.
  interface Guest {
    /// By which [#reach] finds it again.
    String address();

    boolean runs();

    /// True if the VM has ended.
    boolean isGone();

    /// When this returns, all that the guest had given to its disks is flushed.
    void pause();

    /// A VM that is paused stays so.
    void reset();

    void resume();
  }

  /// The VM that has these disks from the server.
  ///
  /// @param vm a name in Varve's list
  /// @param socket where it asks for them
  /// @throws io.varve.engine.RefusedException if it cannot be found, with the cure
  Guest find(String vm, List<String> disks, Path socket);

  /// The addresses of the domains of libvirt that are registered, or are clients of a server.
  List<String> domains();

  /// A domain that is paused when the connection to a disk has ended.
  ///
  /// @param disks that it has from the server; none if it is off, or waits for the server by itself
  /// @param paused see [io.varve.engine.vm.RunningVm#isPausedByServer]
  record Pausing(List<String> disks, boolean paused) {}

  /// @param socket where it asks for its disks
  Pausing pausing(String domain, Path socket);

  /// Resumes and thaws the guests of interrupted snapshots, as far as they answer. Returns their
  /// addresses.
  ///
  /// @param socket where they ask for their disks
  List<String> thawLeft(Path socket);

  /// The VM with this address, which may have ended.
  Guest reach(String address);

  /// @throws io.varve.engine.RefusedException if a guest would notice that it has other disks
  /// @throws io.varve.engine.NotFoundException if a disk has no such snapshot
  void requireSameSize(List<String> disks, String snapshot);

  /// Takes disks back that nobody has open: all, or none.
  ///
  /// @param keepAs as [io.varve.engine.model.VmRevertSpec] has it
  void revert(String vm, List<String> disks, String snapshot, @Nullable String keepAs);

  /// The files that the disks write to, once each operation that was cut short is finished.
  List<Path> files(List<String> disks);
}
