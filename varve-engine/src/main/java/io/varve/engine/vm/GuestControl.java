// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import java.util.List;
import org.jspecify.annotations.Nullable;

/// Controls a guest's processors, file systems and devices, whichever program has its disks open.
/// Failures and threads are as in [DiskWriter].

public interface GuestControl {
  /// What the VM does now.
  VmState state() throws VmException;

  /// Its disks that come from a server of ours, which [DiskWriter#disks] lacks.
  default List<ServedDisk> served() throws VmException {
    return List.of();
  }

  /// False if a request to one of [#served] fails at once when its connection has ended.
  default boolean waitsForServer() throws VmException {
    return true;
  }

  /// True if requests to [#served] disks alone have paused it, and not for lack of space. [#resume]
  /// repeats them.
  default boolean isPausedByServer() throws VmException {
    return false;
  }

  /// Stops its processors. All that the guest has written is flushed then.
  default void pause() throws VmException {
    throw notReached();
  }

  /// Starts the guest anew, as its reset button does. A VM that is paused stays so.
  default void reset() throws VmException {
    throw notReached();
  }

  /// Lets the processors go on.
  default void resume() throws VmException {
    throw notReached();
  }

  /// Makes sure that the guest runs, that its agent answers, and that nothing is frozen yet.
  /// [Freeze#end] must follow.
  default Freeze freeze() throws VmException {
    throw notReached();
  }

  /// Thaws the guest's file systems, and waits some seconds at most.
  ///
  /// @return true if none is frozen now; false if the order is to be repeated
  default boolean thaw() throws VmException {
    throw notReached();
  }

  private static VmException notReached() {
    return new VmException("the guest of this VM cannot be reached", "Shut the VM down.");
  }

  /// Gives a disk from the server to the guest that runs. Does nothing where the guest has it from
  /// there already. It is the device that [RunningVm#stored] has for it, if there is one.
  ///
  /// @return what the VM calls the device
  /// @throws VmException if the guest does not get it, with the reason
  default String plug(GivenDisk disk) throws VmException {
    throw new VmException(
        "this kind of VM gets its disks when it starts", "Start it with what varve attach prints.");
  }

  /// Asks the guest to let go of such a disk, and waits for that.
  ///
  /// @return what the VM called the device; null if the guest does not have it from the server
  /// @throws VmException if the guest keeps it
  default @Nullable String unplug(GivenDisk disk) throws VmException {
    return null;
  }
}
