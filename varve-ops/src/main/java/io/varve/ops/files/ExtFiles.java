// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Map;

/// Reads ext2, ext3 and ext4 with debugfs.
record ExtFiles(Debugfs debugfs) implements GuestFiles {
  @Override
  public GuestFile find(String path) throws IOException {
    return new ExtFolders(debugfs).find(path);
  }

  @Override
  public List<GuestFile> list(String directory) throws IOException {
    ExtFolders folders = new ExtFolders(debugfs);
    GuestFile folder = find(directory);
    List<GuestFile> entries = folders.list(List.of(folder)).getFirst();
    Map<Long, Instant> times = folders.times(folder);
    return entries.stream().map(each -> each.withModified(times.get(each.inode()))).toList();
  }

  @Override
  public boolean isEmpty(String directory) throws IOException {
    return new ExtFolders(debugfs).list(List.of(find(directory))).getFirst().isEmpty();
  }

  @Override
  public Copy copy(String path, Path staging, boolean owners) throws IOException {
    return new ExtCopy(debugfs).copy(path, staging, owners);
  }

  @Override
  public boolean hasOwners() {
    return true;
  }
}
