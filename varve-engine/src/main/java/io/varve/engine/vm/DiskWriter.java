// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import java.util.List;
import org.jspecify.annotations.Nullable;

/// A program that has disks open for writing: a hypervisor, or `varve serve`. Varve moves all data
/// itself, and only asks the writer to switch to a new layer or to reload its chain.
///
/// **Failures.** [VmException] means that the request was refused and had no effect.
/// [NoAnswerException] means that it may have been carried out: the caller inspects the image locks
/// and never repeats the request.
///
/// **Threads.** One at a time.

public interface DiskWriter extends AutoCloseable {
  /// Its disks with a file on this host, in the VM's own order; those without a medium are left
  /// out.
  List<VmDisk> disks() throws VmException;

  /// How many layers a disk of it may have. QEMU nests its calls as deep as the chain, and version
  /// 10 ends with a full stack at some 900.
  default int mostLayers() {
    return 800;
  }

  /// Less than [#mostLayers] if this version of the hypervisor may fail on deeper chains. Varve
  /// warns about those and does not refuse them.
  default int safeLayers() throws VmException {
    return mostLayers();
  }

  /// The number of layers that count against [#mostLayers] regardless of merges. libvirt keeps
  /// every layer that a disk has had since the VM started. Zero if merged layers are released.
  default int countedLayers(VmDisk disk) throws VmException {
    return 0;
  }

  /// True if [#switchTo] makes the old layers durable after the switch, while the guest goes on.
  /// Else the caller flushes them before, so that the guest need not wait for that.
  default boolean flushesBehind() {
    return false;
  }

  /// Makes the VM write into new layers from now on: all at one instant, or none. Each file is an
  /// empty overlay on the file that the disk has now, complete and durable; it stays byte for byte
  /// as it is. Where memory is asked for, it is of the same instant.
  ///
  /// The guest's file systems are thawed when this returns, however it ends.
  SwitchOutcome switchTo(List<NewLayer> layers, SwitchOrder order) throws VmException;

  /// Makes the VM open the chain beneath a disk again, so that it lets go of files that were
  /// deleted. Returns false, having changed nothing, where only the VM's next start does that.
  ///
  /// @param base the newest layer's base as its header names it now, null if it has none
  boolean lookAgain(VmDisk disk, @Nullable String base) throws VmException;

  /// Lets go of layers that were made for [#switchTo] and are not in use, after a verb that was cut
  /// short. Thaws the guest where that verb had frozen it, and lets a VM go on that it had stopped.
  ///
  /// After a switch with memory this comes first, without layers, and then the look at the image
  /// locks: a VM whose memory was just saved has none until it goes on.
  ///
  /// @param thaw the verb was to freeze the guest
  void recover(List<NewLayer> unused, boolean thaw) throws VmException;

  /// The program with its version, such as `QEMU 10.0.2`.
  String program() throws VmException;

  /// Closes the connection; the writer keeps running. Idempotent.
  @Override
  void close();

  /// True if a job may switch its disks to new layers in order to merge their active layers.
  /// Otherwise such a merge waits until the disk is closed.
  default boolean switchesForMerges() {
    return false;
  }
}
