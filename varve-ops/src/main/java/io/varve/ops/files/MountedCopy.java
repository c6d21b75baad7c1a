// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.BasicFileAttributeView;
import java.nio.file.attribute.PosixFileAttributes;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.NavigableMap;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// One copy from [MountedFiles] to the host. It only creates new files, so it never writes through
/// a symbolic link.
final class MountedCopy {
  private static final byte[] ZEROS = new byte[128 << 10];

  private final MountedFiles files;
  private final @Nullable ApplianceAttributes reader;
  private final UUID id = UUID.randomUUID();
  private final NavigableMap<String, GuestAttributes> attributes = new TreeMap<>();
  private final byte[] buffer = new byte[ZEROS.length];
  private final Set<Long> directories = new HashSet<>();
  private final List<String> leftOut = new ArrayList<>();
  private final List<String> failures = new ArrayList<>();

  /// @param reader null if the guest's owners are not wanted
  MountedCopy(MountedFiles files, @Nullable ApplianceAttributes reader) {
    this.files = files;
    this.reader = reader;
  }

  /// @param path of `source` in the guest
  GuestFiles.Copy copy(Path source, String path, Path target) {
    visit(source, path, "", target);
    return new GuestFiles.Copy(target, leftOut, failures, attributes);
  }

  /// @param relative the raw path of `source` below `top`
  private void visit(Path source, String top, String relative, Path target) {
    String path = top + GuestFile.readable(relative);
    try {
      GuestFile entry = files.entry(source);
      switch (entry.kind()) {
        case FILE -> copyFile(source, target);
        case FOLDER -> copyDirectory(source, entry.inode(), top, relative, target);
        case LINK -> Files.createSymbolicLink(target, files.linkTarget(source));
        default -> {
          leftOut.add(path);
          return;
        }
      }
      copyTimeAndMode(source, target);
    } catch (IOException e) {
      failures.add(path + ": " + MountedFiles.reason(e));
      return;
    }
    if (reader != null) {
      try {
        attributes.put(
            relative, reader.read("/" + RawPaths.text(files.root().relativize(source)), id));
      } catch (IOException e) {
        failures.add(GuestFiles.noAttributes(top, relative, MountedFiles.reason(e)));
      }
    }
  }

  /// Leaves holes for runs of zeros: files such as `/var/log/lastlog` are huge and sparse.
  private void copyFile(Path source, Path target) throws IOException {
    try (InputStream in = Files.newInputStream(source, LinkOption.NOFOLLOW_LINKS);
        FileChannel out =
            FileChannel.open(target, StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE)) {
      long size = 0;
      for (int n = in.read(buffer); n >= 0; n = in.read(buffer)) {
        if (!Arrays.equals(buffer, 0, n, ZEROS, 0, n)) {
          for (ByteBuffer data = ByteBuffer.wrap(buffer, 0, n); data.hasRemaining(); ) {
            out.write(data, size + data.position());
          }
        }
        size += n;
      }
      if (out.size() < size) {
        out.write(ByteBuffer.allocate(1), size - 1);
      }
    }
  }

  private void copyDirectory(Path source, long inode, String top, String relative, Path target)
      throws IOException {
    if (!directories.add(inode)) {
      throw new IOException("the directory has two parents; the file system is damaged");
    }
    Files.createDirectory(target);
    for (Path each : MountedFiles.children(source)) {
      Path name = source.relativize(each);
      visit(each, top, relative + "/" + RawPaths.text(name), target.resolve(name));
    }
  }

  /// On NTFS and FAT, every file would count as a program.
  private void copyTimeAndMode(Path source, Path target) throws IOException {
    var from = Files.readAttributes(source, PosixFileAttributes.class, LinkOption.NOFOLLOW_LINKS);
    if (!from.isSymbolicLink()) {
      Files.getFileAttributeView(target, BasicFileAttributeView.class)
          .setTimes(from.lastModifiedTime(), null, null);
      if (files.hasOwners()) {
        Files.setPosixFilePermissions(target, from.permissions());
      }
    }
  }
}
