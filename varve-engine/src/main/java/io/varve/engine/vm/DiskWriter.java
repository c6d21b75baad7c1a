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
  /// Its disks that are files on this host, in its own order. Drives without a medium are omitted.
  List<VmDisk> disks() throws VmException;

  /// The maximum depth of a chain. QEMU recurses through the chain, and version 10 overflows its
  /// stack at about 900 layers.
  default int mostLayers() {
    return 800;
  }

  /// Less than [#mostLayers] if this version of the hypervisor fails on deeper chains unless it is
  /// patched. [StoredVm#startsWithLayers] decides.
  default int safeLayers() throws VmException {
    return mostLayers();
  }

  /// The number of layers that count against [#mostLayers] regardless of merges. libvirt keeps
  /// every layer that a disk has had since it opened the chain. Zero if merged layers are released.
  default int countedLayers(VmDisk disk) throws VmException {
    return 0;
  }

  /// True if [#switchTo] flushes the old layers after the switch, while the guest runs. Otherwise
  /// the caller flushes them beforehand, to shorten the pause.
  default boolean flushesBehind() {
    return false;
  }

  /// Switches disks to new layers atomically. Each file is an empty, durable overlay on the disk's
  /// current file, and is not rewritten. Memory, if requested, is saved at the same instant.
  ///
  /// The guest's file systems are thawed when this returns or throws.
  SwitchOutcome switchTo(List<NewLayer> layers, SwitchOrder request) throws VmException;

  /// Reloads a disk's backing chain, which closes deleted files. Returns false, with no effect, if
  /// that needs a new active layer.
  ///
  /// @param base the backing file that the active layer's header names now, or null
  boolean lookAgain(VmDisk disk, @Nullable String base) throws VmException;

  /// Cleans up after an interrupted [#switchTo]: closes the unused layers, thaws the guest and
  /// resumes it.
  ///
  /// After a switch with memory, call this without layers before inspecting the image locks: QEMU
  /// holds none between saving memory and resuming.
  ///
  /// @param thaw the operation was going to freeze the guest
  void recover(List<NewLayer> unused, boolean thaw) throws VmException;

  /// Its name and version, such as `QEMU 10.0.2`.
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
