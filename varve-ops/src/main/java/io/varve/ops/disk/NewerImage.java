// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.disk;

import io.varve.image.LayerFormat;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainOptions;
import io.varve.image.chain.OpenGate;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.internal.Directories;
import java.io.IOException;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/// Finds the image that VMware, Hyper-V or libvirt laid on another one at a snapshot. A user who
/// imports the lower one gets the disk as it was then.
final class NewerImage {
  /// Files of one folder that are looked at.
  private static final int MOST = 200;

  private NewerImage() {}

  /// What is to be told of an image beneath another one, else nothing.
  static String above(Path file, LayerFormat format) {
    String ending =
        switch (format) {
          case VMDK -> ".vmdk";
          case VPC -> ".avhd";
          case VHDX -> ".avhdx";
          case QCOW2, RAW -> "";
          default -> null;
        };
    LayerFormat overlay = format == LayerFormat.RAW ? LayerFormat.QCOW2 : format;
    Path newer = ending == null ? null : find(file, overlay, ending);
    return newer == null
        ? ""
        : "; %s in the same directory is an overlay of it and contains newer data"
            .formatted(newer.getFileName());
  }

  private static @Nullable Path find(Path file, LayerFormat format, String ending) {
    Path folder = file.toAbsolutePath().getParent();
    int looked = 0;
    try (DirectoryStream<Path> beside = Files.newDirectoryStream(folder, "*" + ending)) {
      for (Path other : beside) {
        if (!other.equals(file)
            && !Directories.isHiddenDeleted(other)
            && Files.isRegularFile(other)
            && looked++ < MOST
            && standsOn(other, format, file)) {
          return other;
        }
      }
    } catch (IOException | DirectoryIteratorException _) {
      // A folder that may not be listed hides what is beside the image.
      return null;
    }
    return null;
  }

  private static boolean standsOn(Path other, LayerFormat format, Path file) {
    ChainOptions alone =
        ChainOptions.readOnly(OpenGate.parentsBeside())
            .withoutBases()
            .withBaseLock(LockMode.FORCE_SHARE);
    try (Chain image = Chain.open(other, format, alone)) {
      return image.top().backing().stream()
          .map(base -> base.name().substring(base.name().lastIndexOf('/') + 1))
          .anyMatch(name -> name.equals(String.valueOf(file.getFileName())));
    } catch (IOException _) {
      // It is a part of another image, or none at all.
      return false;
    }
  }
}
