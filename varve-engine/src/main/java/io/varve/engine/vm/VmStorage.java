// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/// The operations needed to move the disks of a VM to other files: its hypervisor's view of them,
/// the snapshots that the hypervisor manages itself, and its block copy.
public interface VmStorage {
  /// A device with a local file.
  ///
  /// @param format of the top file, such as `qcow2` or `raw`
  /// @param backingFiles as far as the definition names them, newest first
  /// @param complete the definition states that there are no further backing files
  /// @param obstacle why the device must keep its file, such as `CD-ROM`; null if it can move
  record Drive(
      VmDisk disk,
      String format,
      List<Path> backingFiles,
      boolean complete,
      boolean encrypted,
      @Nullable String obstacle) {
    /// The obstacle of a disk that the VM has now, but will not have at its next start.
    public static final String NOT_STORED = "not in the stored definition";
  }

  /// A snapshot that the hypervisor has a record of.
  ///
  /// @param current the VM's present state descends directly from it
  /// @param off the VM was shut down when it was taken
  /// @param memory it includes the guest's memory
  /// @param definition of the VM at that time; null if it was not recorded
  /// @param memoryFile null unless the memory is in a file of its own
  /// @param whole it includes every disk that the guest could write to
  record Snapshot(
      String name,
      String description,
      Instant taken,
      @Nullable String parent,
      boolean current,
      boolean off,
      boolean memory,
      @Nullable String definition,
      List<Member> disks,
      @Nullable Path memoryFile,
      boolean whole) {}

  /// One disk of a [Snapshot].
  ///
  /// @param internal the snapshot is inside an image. Otherwise it is the content of `file`
  /// @param file the device's top file when the snapshot was taken; null if that is unknown
  /// @param format of that file
  /// @param overlays the files that were put on it, by the snapshot and by a revert to it
  record Member(
      String device, boolean internal, @Nullable Path file, String format, List<Path> overlays) {}

  /// A block copy in progress.
  ///
  /// @param ready the target is complete, and receives every new write
  /// @param ending it is being cancelled or pivoted
  record Copy(Path target, boolean ready, boolean ending, long doneBytes, long totalBytes) {}

  List<Drive> drives() throws VmException;

  /// Oldest first.
  List<Snapshot> snapshots() throws VmException;

  /// Deletes the hypervisor's record of a snapshot, and no data.
  void forgetSnapshot(String name) throws VmException;

  /// The files that the hypervisor's other VMs name, each with the name of one such VM.
  Map<Path, String> filesOfOtherVms() throws VmException;

  /// Why a block copy cannot switch this device of the running VM, such as `has <slices>`; null if
  /// it can. Unlike [Drive#obstacle], it does not apply once the VM is off.
  default @Nullable String copyObstacle(String device) throws VmException {
    return null;
  }

  /// Starts copying a disk of the running VM into an existing qcow2 file of the same size. The copy
  /// outlives this process, and ends when the VM stops.
  ///
  /// @param shallow copy only the top file, because the target already reads as the disk's backing
  ///   file does. Otherwise the target must read as zeros
  void startCopy(String device, Path target, boolean shallow) throws VmException;

  /// Null if the device has no copy, also after one has failed.
  @Nullable Copy copyOf(String device) throws VmException;

  /// True if the device has a block job of any kind, such as a backup.
  default boolean hasBlockJob(String device) throws VmException {
    return copyOf(device) != null;
  }

  /// Ends a copy, and waits for that.
  ///
  /// @param pivot the running VM and its stored definition use the target from now on
  void endCopy(String device, boolean pivot) throws VmException;

  /// Removes the files that the VM has closed from the host's security policy. The VM must have no
  /// block copy.
  default void pruneAccessRules() throws VmException {}

  /// The bytes that make the memory of an internal snapshot a file for [RunningVm#loadMemory], if
  /// they precede it.
  default byte[] memoryHeader(String definition) throws VmException {
    throw new VmException("the hypervisor cannot load the memory of an internal snapshot", "");
  }
}
