// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import java.time.InstantSource;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// Controls a guest's processors, file systems and devices, whichever program has its disks open.
/// Failures and threads are as in [DiskWriter].

public interface GuestControl {
  /// Whether the guest is running, paused or off.
  VmState state() throws VmException;

  /// The disks that it gets from a unix socket. [DiskWriter#disks] omits them.
  default List<ServedDisk> served() throws VmException {
    return List.of();
  }

  /// True if other processes can map all its memory, which a vhost-user disk requires.
  default boolean sharesMemory() throws VmException {
    return false;
  }

  /// False if a request to one of [#served] fails at once when its connection has ended.
  default boolean waitsForServer() throws VmException {
    return true;
  }

  /// True if it was paused only by failed requests to [#served] disks, for a reason other than lack
  /// of space. [#resume] retries them.
  default boolean isPausedByServer() throws VmException {
    return false;
  }

  /// Stops its processors, and flushes its disks.
  default void pause() throws VmException {
    throw notReached();
  }

  /// Like [#pause], for a guest that is resumed as it is.
  default void suspend() throws VmException {
    pause();
  }

  /// Resets the guest, like its reset button. A paused VM stays paused.
  default void reset() throws VmException {
    throw notReached();
  }

  /// Asks the guest to power off, and does not wait.
  default void requestShutdown() throws VmException {
    throw notReached();
  }

  /// Stops the VM at once, as a power failure does.
  default void powerOff() throws VmException {
    throw notReached();
  }

  /// Starts its processors again.
  default void resume() throws VmException {
    throw notReached();
  }

  /// True if the guest's agent is connected. It does not contact the guest, so it never waits.
  default boolean hasAgent() throws VmException {
    return false;
  }

  /// True if the guest is Windows. It may ask the agent, and waits some seconds for that.
  default boolean isWindows() throws VmException {
    return false;
  }

  /// Checks that the guest is running, that its agent answers and that nothing is frozen yet.
  /// [Freeze#end] must follow.
  default Freeze freeze() throws VmException {
    throw notReached();
  }

  /// Thaws the guest's file systems, waiting a few seconds at most.
  ///
  /// @return false if some may still be frozen, and the call must be repeated
  default boolean thaw() throws VmException {
    throw notReached();
  }

  /// Sets the clock of a running guest through its agent, waiting half a minute at most.
  ///
  /// @throws VmException if the clock may be unchanged
  default void setClock(InstantSource time) throws VmException {
    throw new VmException("the VM has no guest agent", "");
  }

  private static VmException notReached() {
    return new VmException("the guest of this VM cannot be reached", "Shut the VM down.");
  }

  /// Hot-plugs a served disk, as the device that [RunningVm#stored] defines for it, if any. Does
  /// nothing if the guest already has it.
  ///
  /// @return the VM's name for the device
  default String plug(GivenDisk disk) throws VmException {
    throw new VmException(
        "this kind of VM gets its disks when it starts", "Start it with what varve attach prints.");
  }

  /// Asks the guest to release a served disk, and waits for that.
  ///
  /// @return the VM's name for the device; null if it does not have the disk
  /// @throws VmException if the guest keeps it
  default @Nullable String unplug(GivenDisk disk) throws VmException {
    return null;
  }
}
