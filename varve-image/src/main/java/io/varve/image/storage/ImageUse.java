// SPDX-License-Identifier: Apache-2.0
package io.varve.image.storage;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;

/// How others have an image open at this moment, by their image locks. Every process counts, this
/// one too: each opening is one of its own.
///
/// @param read an opener reads it; a writer does too
/// @param written an opener writes to it, such as a VM whose disk it is
public record ImageUse(boolean read, boolean written) {
  /// Looks, without being in anyone's way.
  ///
  /// @throws java.nio.file.NoSuchFileException if there is no such file
  public static ImageUse of(Path image) throws IOException {
    try (FileStorage asking = FileStorage.open(image, FileAccess.READ_ONLY, LockMode.NONE)) {
      return new ImageUse(
          asking.doneElsewhere(LockMode.Permission.READ),
          asking.doneElsewhere(LockMode.Permission.WRITE));
    }
  }

  /// True if another opener writes to this file. Uses the descriptor that is already open.
  public static boolean isWrittenElsewhere(FileStorage file) throws IOException {
    return file.doneElsewhere(LockMode.Permission.WRITE);
  }

  /// The processes that hold image locks on it, as far as `/proc` tells this user.
  public static List<Long> holders(Path image) throws IOException {
    return LockHolders.processes(FileKey.of(image)).stream()
        .map(process -> Long.valueOf(process.getFileName().toString()))
        .toList();
  }
}
