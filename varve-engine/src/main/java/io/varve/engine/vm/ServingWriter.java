// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import java.time.Duration;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// A disk writer that serves its disks to guests in other processes: `varve serve`. The device name
/// of a disk is its ID. Thread-safe.
public interface ServingWriter extends DiskWriter {
  /// @param address of the disk, or of the snapshot that a client reads
  /// @param clients the number of connections
  /// @param layers the depth of its chain
  /// @param busyNanos the sum of the latencies of its requests since the server started
  record Export(String address, VmDisk disk, int clients, int layers, long busyNanos) {}

  /// @param opening a disk is being opened, and is not in `open` yet
  /// @param starting the writer has not yet reopened the disks that guests had before its restart
  record Status(List<Export> open, boolean opening, boolean starting) {}

  Status status() throws VmException;

  /// Switches disks to new layers atomically. Returns the longest latency of a request meanwhile.
  Duration switchLayers(List<NewLayer> layers) throws VmException;

  /// Closes the layers that another process has merged away. Returns false if there were none.
  boolean reload(String device) throws VmException;

  /// Makes an open disk larger, durably, and notifies its clients. Returns false, with no effect,
  /// unless every client's protocol can report that.
  default boolean grow(String device, long size) throws VmException {
    return false;
  }

  /// Returns when all earlier requests have finished.
  void settle() throws VmException;

  /// Opens disks for a running guest that has not connected yet.
  void reserve(List<String> disks) throws VmException;

  /// Reverts the disks of a running VM and resets its guest. Completes even if the caller exits.
  ///
  /// @param keepAs the name of a snapshot of the current state, or null
  /// @param keepUntil when that snapshot expires, or null
  void revert(
      String vm,
      List<String> disks,
      String snapshot,
      @Nullable String keepAs,
      @Nullable Instant keepUntil)
      throws VmException;

  @Override
  default List<VmDisk> disks() throws VmException {
    return status().open().stream().map(Export::disk).toList();
  }

  @Override
  default SwitchOutcome switchTo(List<NewLayer> layers, SwitchOrder request) throws VmException {
    if (request.memory() != null) {
      throw noGuest("save its memory", "Omit --memory.");
    }
    if (request.quiesce()) {
      throw noGuest("reach its guest agent", "Omit --quiesce.");
    }
    return new SwitchOutcome(0, false, switchLayers(layers), List.of());
  }

  /// The refusal of an action that needs the guest's hypervisor.
  static VmException noGuest(String action, String cure) {
    return new VmException(
        "the VM is registered only by its disks, so Varve cannot " + action,
        cure
            + " Or register its monitor: varve vm remove NAME, then varve vm add NAME --libvirt"
            + " DOMAIN, or --qmp SOCKET.");
  }

  @Override
  default boolean lookAgain(VmDisk disk, @Nullable String base) throws VmException {
    return reload(disk.device());
  }

  /// A switch request that arrives later finds its files deleted.
  @Override
  default void recover(List<NewLayer> unused, boolean thaw) throws VmException {
    settle();
  }

  @Override
  default int mostLayers() {
    return Integer.MAX_VALUE;
  }

  @Override
  default boolean flushesBehind() {
    return true;
  }

  @Override
  default boolean switchesForMerges() {
    return true;
  }

  @Override
  default String program() {
    return "varve serve";
  }

  @Override
  default void close() {}
}
