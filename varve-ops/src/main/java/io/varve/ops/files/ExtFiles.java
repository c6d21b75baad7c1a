// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;

/// Reads ext2, ext3 and ext4 with debugfs.
record ExtFiles(Debugfs debugfs) implements GuestFiles {
  @Override
  public GuestFile find(String path) throws IOException {
    return new ExtFolders(debugfs).find(path);
  }

  @Override
  public List<GuestFile> list(String directory) throws IOException {
    return new ExtFolders(debugfs).list(List.of(find(directory))).getFirst();
  }

  @Override
  public Copy copy(String path, Path staging) throws IOException {
    return new ExtCopy(debugfs).copy(path, staging);
  }
}
