// SPDX-License-Identifier: Apache-2.0
package io.varve.image.storage.internal;

import io.varve.ffi.Advice;
import io.varve.ffi.Errno;
import io.varve.ffi.Fd;
import io.varve.ffi.OpenFlag;
import io.varve.ffi.SystemCallException;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/// Makes many files in one directory durable, with a single `syncfs` if that is reliable
/// ([WholeFlush]). Open it before writing the first file, because `syncfs` reports only writeback
/// errors that occurred after the open.
///
/// `syncfs` also flushes the dirty data of every other program on the file system, so it is
/// worthwhile only for many files.
///
/// All methods may be called from any thread; errors begin with the path.
public final class FolderFlush implements Closeable {
  /// The number of files at which one `syncfs` becomes cheaper than flushing each.
  private static final int MANY = 32;

  private final Path folder;
  private final Fd fd;
  private final boolean whole;

  private FolderFlush(Path folder, Fd fd, boolean whole) {
    this.folder = folder;
    this.fd = fd;
    this.whole = whole;
  }

  /// @throws java.nio.file.NoSuchFileException if there is no such directory
  public static FolderFlush open(Path folder) throws IOException {
    Fd fd = openFolder(folder);
    return new FolderFlush(folder, fd, WholeFlush.worksFor(fd));
  }

  /// For tests: `whole` forces or disables the use of `syncfs`.
  static FolderFlush open(Path folder, boolean whole) throws IOException {
    return new FolderFlush(folder, openFolder(folder), whole);
  }

  private static Fd openFolder(Path folder) throws IOException {
    try {
      return Fd.open(folder, 0, OpenFlag.DIRECTORY);
    } catch (SystemCallException e) {
      throw FileErrors.of(folder.toString(), "open", e);
    }
  }

  /// Makes the contents of these files durable. Their directory entries need [#names].
  ///
  /// @throws java.nio.file.NoSuchFileException if a file that is flushed individually is missing
  public void files(Collection<Path> files) throws IOException {
    fd.requireOpen();
    if (files.size() < MANY) {
      flushFew(files);
    } else if (!flushWhole()) {
      for (Path file : files) {
        flush(file);
      }
    }
  }

  /// Starts writeback of all files before waiting for the first, so that the file system allocates
  /// them in one journal transaction.
  private static void flushFew(Collection<Path> files) throws IOException {
    Map<Path, Fd> open = new LinkedHashMap<>();
    try {
      for (Path file : files) {
        try {
          open.put(file, openToFlush(file));
        } catch (SystemCallException e) {
          throw FileErrors.of(file.toString(), "flush", e);
        }
      }
      if (files.size() > 1) {
        open.values().forEach(FolderFlush::beginToWrite);
      }
      for (Map.Entry<Path, Fd> each : open.entrySet()) {
        flush(each.getKey(), each.getValue());
      }
    } finally {
      for (Fd each : open.values()) {
        each.close();
      }
    }
  }

  private static void beginToWrite(Fd file) {
    try {
      file.advise(Advice.DONT_NEED, 0, 0);
    } catch (IOException _) {
      // The flush will write the data anyway.
    }
  }

  /// Makes all files in the directory durable, with their entries. Without a reliable `syncfs` this
  /// opens every file, even unchanged ones, so prefer [#files(Collection)].
  public void files() throws IOException {
    fd.requireOpen();
    if (!flushWhole()) {
      List<Path> files = new ArrayList<>();
      try (DirectoryStream<Path> all = Files.newDirectoryStream(folder, Files::isRegularFile)) {
        all.forEach(files::add);
      }
      for (Path file : files) {
        flush(file);
      }
      names();
    }
  }

  /// Calls `syncfs`. Returns false if the files must be flushed individually.
  private boolean flushWhole() throws IOException {
    if (!whole) {
      return false;
    }
    try {
      fd.syncfs();
      return true;
    } catch (SystemCallException e) {
      if (IoFallback.helpsAfter(e)) {
        return false;
      }
      throw FileErrors.of(folder.toString(), "flush of the file system", e);
    }
  }

  private static void flush(Path file) throws IOException {
    flushFew(List.of(file));
  }

  private static void flush(Path file, Fd open) throws IOException {
    try {
      open.fdatasync();
    } catch (SystemCallException e) {
      throw FileErrors.of(file.toString(), "flush", e);
    }
  }

  /// Opens the file for writing if permitted, because CIFS ignores a flush on a read-only
  /// descriptor.
  private static Fd openToFlush(Path file) throws SystemCallException {
    try {
      return Fd.open(file, 0, OpenFlag.NONBLOCK, OpenFlag.WRITE);
    } catch (SystemCallException e) {
      if (e.errno() == Errno.ENOENT) {
        throw e;
      }
      return Fd.open(file, 0, OpenFlag.NONBLOCK);
    }
  }

  /// Makes only the directory entries durable (fsync of the directory).
  public void names() throws IOException {
    Directories.flush(folder, fd);
  }

  @Override
  public void close() throws IOException {
    fd.close();
  }
}
