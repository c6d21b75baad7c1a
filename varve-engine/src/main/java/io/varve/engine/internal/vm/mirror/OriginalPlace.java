// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.mirror;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import io.varve.engine.file.MountPoints;
import io.varve.engine.recovery.PlannedRestores;
import io.varve.engine.recovery.Restores;
import io.varve.engine.vm.VmImages.Image;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;

/// Checks that a missing original image can be created at its path. It writes nothing.
public final class OriginalPlace {
  private OriginalPlace() {}

  /// See [Restores#requirePlaces].
  ///
  /// @param stored the drives in the state's definition
  public static void requireAll(
      String vm, List<Image> stored, List<Restores.Disk> disks, PlannedRestores planned)
      throws IOException {
    List<VarveException> obstacles = new ArrayList<>();
    for (Restores.Disk disk : disks) {
      for (Image image : stored) {
        Path path = image.file();
        if (image.device().equals(disk.device())
            && path != null
            && isValid(path)
            && Files.notExists(path)) {
          Path file = ImagePaths.real(path);
          planned.addClaim(new PlannedRestores.Claim(vm, file, image.writable()));
          try {
            requireCreatable(vm, image, file, disk.size());
          } catch (RefusedException e) {
            obstacles.add(e);
          }
        }
      }
    }
    if (!obstacles.isEmpty()) {
      throw OriginalLayout.combined(obstacles);
    }
  }

  static boolean isValid(Path path) {
    return path.isAbsolute() && !path.toString().matches("(?s).*[\\p{Cc}\\p{Cf}].*");
  }

  /// @param file the image's path without symbolic links
  static void requireCreatable(String vm, Image image, Path file, long size) throws IOException {
    if (image.block() || (file.startsWith("/dev") && !file.startsWith("/dev/shm"))) {
      throw refusal(
          vm,
          image,
          "is a missing block device",
          "Create or activate it, with at least %d bytes.".formatted(size));
    }
    Path drive = image.mountPoint();
    if (drive != null) {
      MountPoints.requireMountedAsBefore(file, drive);
    }
    MountPoints.requireMounted(file);
    requireWritableFolder(vm, image, file);
  }

  /// Missing directories are created.
  static void requireWritableFolder(String vm, Image image, Path file) {
    Path folder = OriginalSpace.nearestExisting(file.resolveSibling(""));
    if (!Files.isDirectory(folder)) {
      throw refusal(vm, image, "is under the file " + folder, "Move that file away.");
    }
    if (!Files.isWritable(folder)) {
      throw refusal(
          vm,
          image,
          "is under the read-only directory " + folder,
          "Mount its file system for writing, or correct its permissions.");
    }
  }

  private static RefusedException refusal(String vm, Image image, String predicate, String cure) {
    return refusal(vm, image.device(), Objects.requireNonNull(image.file()), predicate, cure);
  }

  static RefusedException refusal(
      String vm, String device, Path path, String predicate, String cure) {
    return new RefusedException(
        ProblemCode.VM_REFUSED,
        "disk %s of VM '%s' cannot be restored to %s, which %s"
            .formatted(device, vm, path, predicate),
        cure);
  }
}
