// SPDX-License-Identifier: Apache-2.0
package io.varve.image.process;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/// An open file of a process, as `/proc` shows it. Each method reads it anew, and fails with
/// [java.nio.file.NoSuchFileException] if it has been closed.
///
/// @param path `/proc/PID/fd/N`, which leads to the file even if that has been deleted

public record Descriptor(long process, Path path) {

  /// The name under which it is open. The kernel appends ` (deleted)` if that name is gone.
  public Path name() throws IOException {
    return Files.readSymbolicLink(path);
  }

  /// Its `fdinfo`, which lists its locks.
  public String info() throws IOException {
    return Files.readString(infoFile());
  }

  public boolean isOpen() {
    return Files.exists(infoFile());
  }

  private Path infoFile() {
    return ProcessFiles.folder(process).resolve("fdinfo").resolve(path.getFileName());
  }
}
