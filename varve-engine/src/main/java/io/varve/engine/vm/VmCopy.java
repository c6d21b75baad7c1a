// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/// A clone of a VM to define, with its own identity.
///
/// @param name of the new VM
/// @param disks the image files, by device name
/// @param left the devices to omit, because their files belong to the original
/// @param files that belong to it alone, such as `uefi-vars`
/// @param seed null to keep the original's
/// @param snapshot the definition that the clone gets, and that the device names refer to; null for
///   the original's current one
/// @param network see [io.varve.engine.model.VmCloneSpec#network]
/// @param disconnected its links are down
public record VmCopy(
    String name,
    Map<String, Path> disks,
    Set<String> left,
    List<VmFile> files,
    @Nullable Seed seed,
    @Nullable SnapshotDefinition snapshot,
    @Nullable String network,
    boolean disconnected) {
  /// A NoCloud seed to add as a virtio disk.
  ///
  /// @param replaces the devices that have a seed of the original
  public record Seed(Path file, Set<String> replaces) {}

  public VmCopy(
      String name,
      Map<String, Path> disks,
      Set<String> left,
      List<VmFile> files,
      @Nullable Seed seed) {
    this(name, disks, left, files, seed, null, null, false);
  }

  public VmCopy(String name, Map<String, Path> disks, Set<String> left, List<VmFile> files) {
    this(name, disks, left, files, null);
  }
}
