// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.state;

import io.varve.engine.internal.store.pool.Ownership;
import io.varve.engine.vm.VariablesFile;
import io.varve.image.storage.internal.Directories;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Set;

/// Copies saved UEFI variables or TPM state to where a VM will use them.
public final class StateFileCopy {
  private StateFileCopy() {}

  /// Creates `copy` durably, with the format and the owner of `model`. If that does not exist, the
  /// copy is private to the owner of its directory.
  public static void create(Path saved, Path model, Path copy) throws IOException {
    Path folder = copy.resolveSibling(".").normalize();
    createFolder(folder);
    ByteBuffer content = ByteBuffer.wrap(VariablesFile.readFor(saved, model));
    try (FileChannel channel =
        FileChannel.open(
            copy,
            Set.of(StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE),
            PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-------")))) {
      while (content.hasRemaining()) {
        channel.write(content);
      }
      if (Files.exists(model)) {
        Ownership.of(model).giveTo(copy);
      } else {
        Ownership.of(folder).giveOwnerTo(copy);
      }
      channel.force(true);
    }
    Directories.flush(folder);
  }

  private static void createFolder(Path folder) throws IOException {
    if (!Files.isDirectory(folder)) {
      Path parent = folder.resolveSibling("");
      createFolder(parent);
      Ownership.createFolder(folder, parent);
      Directories.flush(parent);
    }
  }
}
