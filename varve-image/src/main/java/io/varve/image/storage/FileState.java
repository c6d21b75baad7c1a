// SPDX-License-Identifier: Apache-2.0
package io.varve.image.storage;

import io.varve.ffi.FileStat;
import io.varve.ffi.SystemCallException;
import io.varve.image.storage.internal.FileErrors;
import java.io.IOException;
import java.nio.file.Path;

/// A file's identity, length and modification time, for detecting that it has been replaced or
/// changed.
///
/// @param length bytes; 0 for a block device
/// @param modified time of the last change of its bytes, nanoseconds since 1970
public record FileState(FileKey key, long length, long modified) {
  /// The state of the file at `path`, following symbolic links, without opening it.
  public static FileState of(Path path) throws IOException {
    try {
      return of(FileStat.of(path));
    } catch (SystemCallException e) {
      throw FileErrors.of(path.toString(), "look up", e);
    }
  }

  /// Extracts the state from a `stat` result.
  public static FileState of(FileStat stat) {
    return new FileState(FileKey.of(stat), stat.size(), stat.modified());
  }
}
