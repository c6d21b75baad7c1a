// SPDX-License-Identifier: Apache-2.0
package io.varve.image.storage;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;

/// The current use of an image, according to its image locks. Every open descriptor counts,
/// including those of this process.
///
/// @param read an opener reads it; a writer does too
/// @param written an opener writes to it, such as a VM whose disk it is
public record ImageUse(boolean read, boolean written) {
  /// Inspects the locks without taking any.
  ///
  /// @throws java.nio.file.NoSuchFileException if there is no such file
  public static ImageUse of(Path image) throws IOException {
    try (FileStorage probe = FileStorage.open(image, FileAccess.READ_ONLY, LockMode.NONE)) {
      return new ImageUse(
          probe.doneElsewhere(LockMode.Permission.READ),
          probe.doneElsewhere(LockMode.Permission.WRITE));
    }
  }

  /// True if another opener writes to this file. Uses the descriptor that is already open.
  public static boolean isWrittenElsewhere(FileStorage file) throws IOException {
    return file.doneElsewhere(LockMode.Permission.WRITE);
  }

  /// The processes that hold image locks on it, as far as they are visible in `/proc`.
  public static List<Long> holders(Path image) throws IOException {
    return LockHolders.processes(FileKey.of(image));
  }
}
