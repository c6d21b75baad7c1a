// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import java.time.Duration;

/// The file systems of a guest, flushed and frozen while another program switches its disks.
///
/// Each call ends within seconds, also where the guest waits for a disk. One thread at a time.
public interface Freeze {
  /// Freezes them and returns how many there are.
  ///
  /// @throws VmException if the guest refuses or is late; it may freeze them all the same
  int begin() throws VmException;

  /// How long the disks may still take to switch.
  Duration left();

  /// Thaws them. False if the guest has not confirmed that.
  boolean end();
}
