// SPDX-License-Identifier: Apache-2.0
package io.varve.server.client;

import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// What a server has open for its clients, and the orders that it takes for these disks. Its own
/// verbs ask it several times each, and so without a connection and without JSON.
///
/// Orders are refused as those of [io.varve.engine.vm.RunningVm] are.
public interface ServerOrders {
  /// @param address of the disk, or of the snapshot that is read
  record Disk(String address, VmDisk disk) {}

  /// @param opening the server was about to open a disk that is not among these
  /// @param beginning it has just started, and opens those of guests that may come back
  record Open(List<Disk> disks, boolean opening, boolean beginning) {}

  Open open() throws IOException;

  /// Makes disks write into new layers, all at one instant. Returns the longest that a request of a
  /// client took meanwhile.
  Duration switchTo(List<NewLayer> layers) throws VmException;

  /// Lets go of layers that another program has merged away. False if nothing has changed.
  boolean lookAgain(String device) throws VmException;

  /// Returns when no order is under way.
  void settle() throws VmException;

  /// Has these disks open for as long as guests of the server have theirs.
  void keep(List<String> disks) throws VmException;

  /// Brings the disks of a VM back to one of its snapshots.
  void revert(String vm, List<String> disks, String snapshot, @Nullable String keepAs)
      throws VmException;
}
