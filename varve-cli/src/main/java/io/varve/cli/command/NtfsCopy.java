// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/// One copy of a file, link or folder of NTFS to the host. It only creates new files, so it never
/// writes through a link.
final class NtfsCopy {
  private final NtfsFiles files;
  private final Set<Long> folders = new HashSet<>();
  private final List<String> leftOut = new ArrayList<>();
  private final List<String> failures = new ArrayList<>();

  NtfsCopy(NtfsFiles files) {
    this.files = files;
  }

  /// Copies all that it can read before it reports a failure. Returns the paths without content.
  ///
  /// @param path of `source` in the guest
  List<String> copy(Path source, String path, Path target) throws IOException {
    visit(source, path, target);
    if (!failures.isEmpty()) {
      throw new IOException(
          "the copy %s is not whole: %d failed, first %s"
              .formatted(target, failures.size(), failures.getFirst()));
    }
    return leftOut;
  }

  private void visit(Path source, String path, Path target) {
    try {
      GuestFile entry = files.entry(source);
      switch (entry.kind()) {
        case FILE -> copyFile(source, target);
        case FOLDER -> copyFolder(source, entry.inode(), path, target);
        case LINK -> Files.createSymbolicLink(target, Path.of(files.linkTarget(source)));
        default -> leftOut.add(path);
      }
    } catch (IOException e) {
      String why = e instanceof AccessDeniedException ? ": Permission denied" : "";
      failures.add(path + ": " + (e.getMessage() + why).replace(source + ": ", ""));
    }
  }

  /// A stream leaves the mode to the umask: ntfs-3g shows 777 for every file.
  private static void copyFile(Path source, Path target) throws IOException {
    try (InputStream content = Files.newInputStream(source, LinkOption.NOFOLLOW_LINKS)) {
      Files.copy(content, target);
    }
    Files.setLastModifiedTime(target, Files.getLastModifiedTime(source));
  }

  private void copyFolder(Path source, long inode, String path, Path target) throws IOException {
    if (!folders.add(inode)) {
      throw new IOException("the folder is there twice; run chkdsk on a clone");
    }
    Files.createDirectory(target);
    for (Path each : NtfsFiles.children(source)) {
      Path name = source.relativize(each);
      visit(each, path + "/" + name, target.resolve(name));
    }
    Files.setLastModifiedTime(target, Files.getLastModifiedTime(source));
  }
}
