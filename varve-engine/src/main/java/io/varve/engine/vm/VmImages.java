// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The hypervisor's part in a restore to the images that a VM has outside the pools. The VM need
/// not exist. Each call uses its own connection.
public interface VmImages {
  /// Who owned an image.
  ///
  /// @param mode as `chmod` takes it
  record Owner(String user, String group, int mode) {}

  /// A drive with contents in a definition.
  ///
  /// @param file null if it has no path on this host
  /// @param block it is defined as a block device
  /// @param backingFiles as far as the definition names them
  /// @param complete the definition states that there are no further backing files
  /// @param obstacle why it must not be written, as a predicate; null if it may be
  /// @param owner null unless [VmBackup#withImages] has recorded it
  /// @param source for [NewVm#sources]
  /// @param mountPoint of the drive that had it, if that is recorded and was not the root
  record Image(
      String device,
      @Nullable Path file,
      String format,
      boolean block,
      boolean writable,
      List<Path> backingFiles,
      boolean complete,
      @Nullable String obstacle,
      @Nullable Owner owner,
      String source,
      @Nullable Path mountPoint) {}

  /// Why a VM is off on this host, which shows whether it may be running on another.
  enum Stop {
    /// It was shut down, destroyed or saved here.
    REQUESTED,
    MIGRATED,
    /// It has crashed or never run here, or the hypervisor does not know.
    OTHER
  }

  /// The record that keeps a VM from starting while its images are written.
  ///
  /// @param files the images that are written in place
  /// @param enforced the hypervisor has the hook that reads it
  record Guard(Path record, List<Path> files, boolean enforced) {}

  /// The UUID in a stored definition; empty if it has no valid one.
  Optional<String> uuidOf(String definition) throws VmException;

  /// The drives of a stored definition.
  ///
  /// @param trusted false limits each [Image#source] to a path and a format
  List<Image> stored(String definition, boolean trusted) throws VmException;

  /// The drives of the VM's present definition.
  List<Image> present() throws VmException;

  Stop lastStop(String uuid) throws VmException;

  /// True if a [Guard] would be enforced.
  boolean enforcesGuards() throws VmException;

  /// @param vm the VM's permanent id
  Optional<Guard> guard(UUID vm) throws IOException;

  /// Writes or replaces the VM's [Guard], durably.
  ///
  /// @param name the VM's name in Varve
  /// @param uuid its UUID in the hypervisor
  void forbidStart(UUID vm, String name, String uuid, List<Path> files) throws IOException;

  /// Deletes the VM's [Guard], if it has one.
  void allowStart(UUID vm) throws IOException;

  /// Makes the VM boot at its next start, and keeps the memory of its managed save in another file.
  ///
  /// @return that file; empty if there was no managed save
  Optional<Path> setMemoryAside() throws IOException;

  /// Removes the backing files of these devices from the VM's definition.
  void dropBackingFiles(List<String> devices) throws VmException;
}
