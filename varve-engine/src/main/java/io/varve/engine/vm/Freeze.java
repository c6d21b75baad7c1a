// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import java.time.Duration;

/// A guest's file systems, frozen while another program switches its disks.
///
/// Every call has a time limit, even if the guest is waiting for a disk. Not thread-safe.
public interface Freeze {
  /// The warning for a freeze that [#hasLapsed].
  String LAPSED = "The guest reported that its file systems did not stay frozen.";

  /// The ID that the guest agent reports for Windows.
  String WINDOWS = "mswindows";

  /// Freezes the file systems, and returns their number.
  ///
  /// @throws VmException if the guest refuses or times out; it may still freeze them later
  int begin() throws VmException;

  /// As [#begin()], with a time limit other than the default.
  default int begin(Duration timeout) throws VmException {
    return begin();
  }

  /// How long the disks may still take to switch.
  Duration left();

  /// Thaws the file systems. Returns false if the guest has not confirmed that.
  boolean end();

  /// True if [#end] found that the freeze had not held. Windows ends a freeze after ten seconds and
  /// then fails the thaw. A guest that another program has thawed has nothing left to thaw.
  default boolean hasLapsed() {
    return false;
  }
}
