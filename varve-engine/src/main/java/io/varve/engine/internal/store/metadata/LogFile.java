// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.metadata;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.ffi.AllocateMode;
import io.varve.ffi.Fd;
import io.varve.ffi.FileLocks;
import io.varve.ffi.FileStat;
import io.varve.ffi.OpenFlag;
import io.varve.ffi.PageCache;
import io.varve.ffi.SystemCallException;
import io.varve.image.storage.FileKey;
import io.varve.image.storage.internal.FileErrors;
import java.io.Closeable;
import java.io.File;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.FileSystemException;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/// One descriptor of a metadata log. A writer locks, reads, truncates and appends through the same
/// one, so a file system that revokes the lock also stops its writes.
final class LogFile implements Closeable {
  /// The byte that a writer locks.
  static final long WRITER_BYTE = (1L << 62) + 1;

  /// Space allocated beyond the end, so that a delete can commit on a full file system.
  private static final long RESERVE = 1 << 20;

  /// What stays of the reserve while a revert uses the rest.
  private static final long LEAST_RESERVE = RESERVE / 8;

  /// The longest log that is read or written.
  static final long MAX_LENGTH = 1 << 29;

  private static final int MAX_RETRIES = 10;

  private final Path path;
  private final Fd fd;

  /// The file's status at the last [#read] or [#isCurrent].
  private @Nullable FileStat stat;

  private LogFile(Path path, Fd fd) {
    this.path = path;
    this.fd = fd;
  }

  static LogFile open(Path path, boolean writable) throws IOException {
    try {
      return new LogFile(
          path,
          writable
              ? Fd.open(path, 0, OpenFlag.NONBLOCK, OpenFlag.WRITE)
              : Fd.open(path, 0, OpenFlag.NONBLOCK));
    } catch (SystemCallException e) {
      throw failure(path, "open", e);
    }
  }

  /// Reads a log without keeping it open. See [#read(LogState)].
  static LogFormat.Chunk read(Path path, @Nullable LogState known) throws IOException {
    try (LogFile file = open(path, false)) {
      return file.read(known);
    }
  }

  /// Takes or renews the writer's lock. Returns false if another descriptor holds it.
  boolean tryLock() throws IOException {
    try {
      return new FileLocks(fd).tryExclusive(WRITER_BYTE, 1);
    } catch (SystemCallException e) {
      throw failure(path, "lock", e);
    }
  }

  boolean stillLocks() throws IOException {
    return Fence.stillLocks(fd);
  }

  /// True if the log's name still leads to this file. Compaction replaces it.
  boolean isCurrent() throws IOException {
    return key(stat == null ? refresh() : stat).equals(FileKey.of(path));
  }

  private FileStat refresh() throws IOException {
    try {
      FileStat now = fd.stat();
      if (!now.isRegularFile()) {
        throw new DamagedLogException(path + " is a " + now.typeName());
      }
      stat = now;
      return now;
    } catch (SystemCallException e) {
      throw failure(path, "look up", e);
    }
  }

  private static FileKey key(FileStat stat) {
    return new FileKey(stat.device(), stat.inode());
  }

  /// Returns what follows `known` if the file still continues it, otherwise the whole file. A
  /// transaction whose flush failed is truncated, and another may take its place.
  LogFormat.Chunk read(@Nullable LogState known) throws IOException {
    FileStat now = refresh();
    FileKey key = key(now);
    if (known != null && key.equals(known.file()) && now.size() >= known.end()) {
      byte[] last = known.last().bytes();
      byte[] tail = bytes(known.end() - last.length, now.size());
      if (Arrays.equals(tail, 0, last.length, last, 0, last.length)) {
        return new LogFormat.Chunk(
            key, known.end(), Arrays.copyOfRange(tail, last.length, tail.length));
      }
    }
    return new LogFormat.Chunk(key, 0, bytes(0, now.size()));
  }

  /// Returns the commit line that ends the file, or [CommitLine#NONE].
  CommitLine lastCommit() throws IOException {
    long size = refresh().size();
    byte[] tail = bytes(Math.max(0, size - CommitLine.LONGEST), size);
    int line = tail.length - 1;
    while (line > 0 && tail[line - 1] != '\n') {
      line--;
    }
    return Objects.requireNonNullElse(CommitLine.parse(tail, line, tail.length), CommitLine.NONE);
  }

  private byte[] bytes(long from, long to) throws IOException {
    if (to - from > MAX_LENGTH) {
      throw new DamagedLogException(path + " is too long: " + to + " bytes");
    }
    ByteBuffer bytes = ByteBuffer.allocate((int) (to - from));
    try {
      PageCache.revalidate(fd, Objects.requireNonNull(stat));
      fd.pread(from, bytes);
      // A FUSE client may end a read at an outdated size. Missing bytes would pass for a torn
      // transaction, which the next writer truncates.
      for (int retries = 0;
          bytes.hasRemaining() && fd.stat().size() > from + bytes.position();
          retries++) {
        if (retries == MAX_RETRIES) {
          throw new FileSystemException(path.toString(), null, "reads end before the file does");
        }
        fd.pread(from + bytes.position(), bytes);
      }
    } catch (SystemCallException e) {
      throw failure(path, "read", e);
    }
    return bytes.array();
  }

  /// Refuses a length at which the log could not be read again.
  static void requireReadable(Path path, long length) {
    if (length > MAX_LENGTH) {
      throw new RefusedException(
          ProblemCode.NOT_ALLOWED_HERE,
          "%s: the metadata of a pool may have %d MiB".formatted(path, MAX_LENGTH >> 20),
          "Use another pool for new disks and snapshots.");
    }
  }

  /// Replaces whatever follows `end` with a transaction, durably. The caller has locked and then
  /// read the file.
  void append(long end, byte[] transaction) throws IOException {
    requireReadable(path, end + transaction.length);
    FileStat before = Objects.requireNonNull(stat);
    try {
      if (before.size() > end) {
        fd.ftruncate(end);
      }
      // On a full file system, a partial allocation would take back what shrinkReserve has shared.
      if (before.size() > end || (before.blocks() * 512 - end < RESERVE / 4 && !isFull(path))) {
        reserve(end, RESERVE);
      }
      fd.pwrite(end, ByteBuffer.wrap(transaction));
      fd.fdatasync();
    } catch (SystemCallException e) {
      IOException failure = failure(path, "write", e);
      try {
        fd.ftruncate(end);
      } catch (IOException second) {
        failure.addSuppressed(second);
      }
      throw failure;
    }
  }

  /// True if the file system of this path lacks the free space for another reserve.
  static boolean isFull(Path path) {
    File file = path.toFile();
    // Some file systems do not report their size.
    return file.getUsableSpace() < RESERVE && file.getTotalSpace() > 0;
  }

  /// Frees most of the space beyond `end`. The caller has locked and then read the file.
  void shrinkReserve(long end) throws IOException {
    try {
      fd.ftruncate(end);
    } catch (SystemCallException e) {
      throw failure(path, "write", e);
    }
    reserve(end, LEAST_RESERVE);
  }

  private void reserve(long end, long bytes) throws IOException {
    try {
      fd.fallocate(AllocateMode.RESERVE_KEEP_SIZE, end, bytes);
    } catch (SystemCallException _) {
      // Unsupported, or no space. The write reports a full file system.
    }
  }

  private static IOException failure(Path path, String action, SystemCallException e) {
    return FileErrors.of(path.toString(), action, e);
  }

  @Override
  public void close() throws IOException {
    fd.close();
  }
}
