// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.metadata;

import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.image.storage.NoSpaceException;
import io.varve.image.storage.internal.Directories;
import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.FileSystemException;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// The exclusive right to change one log, from its lock to the end of a transaction.
final class LogWriter implements AutoCloseable {
  /// A shorter log is never compacted.
  private static final long COMPACT_FROM = 1 << 19;

  private final PoolLog log;
  private final LogFile file;
  private final Fence fence;

  LogWriter(PoolLog log, LogFile file, Fence fence) {
    this.log = log;
    this.file = file;
    this.fence = fence;
  }

  /// Locks the log, applying the fencing rules. Returns null if another process holds the lock.
  static @Nullable LogWriter tryOpen(PoolLog log, PoolLocks locks) throws IOException {
    LogFile file = LogFile.open(log.path(), true);
    Fence fence = null;
    LogWriter writer = null;
    try {
      // The lock of a replaced file gives no right to revoke the current writer's work folder.
      if (file.tryLock() && file.isCurrent()) {
        fence = locks.fenceLog(log.poolDir(), file::stillLocks);
        // A writer that lost the lock could replace the file until it was fenced off.
        if (file.isCurrent()) {
          writer = new LogWriter(log, file, fence);
        }
      }
      return writer;
    } finally {
      if (writer == null) {
        try (file) {
          if (fence != null) {
            fence.close();
          }
        }
      }
    }
  }

  Fence fence() {
    return fence;
  }

  /// Reads the transactions of earlier writers.
  LogState read() throws IOException {
    return log.refresh(file::read);
  }

  /// Makes the changes to a fork of `base` durable, and visible to this engine's readers.
  ///
  /// @param base the result of [#read] or of the previous commit
  LogState commit(LogState base, Tables changed) throws IOException {
    List<Changes.Change> changes = changed.finish();
    if (changes.isEmpty()) {
      return base;
    }
    if (base.file() == null) {
      throw new IllegalStateException("the locked file was replaced");
    }
    if (isCompactionDue(base.end(), base.baseLength())) {
      try {
        return replace(changed, base.format(), base.last().number() + 1);
      } catch (IOException e) {
        // Compaction needs space and a writable directory. An append needs neither.
        if (!(e instanceof NoSpaceException || e instanceof AccessDeniedException)
            || !file.isCurrent()) {
          throw e;
        }
      }
    }
    if (base.end() == base.baseLength()) {
      // The process that renamed this file into place may not have flushed the directory yet.
      Directories.flush(LayerFiles.folderOf(log.path()));
    }
    LogFormat.Encoded encoded = LogFormat.changes(changed, changes, base.last().number() + 1);
    file.append(base.end(), encoded.bytes());
    if (!file.isCurrent()) {
      throw new FileSystemException(
          log.path().toString(), null, "it was replaced during a transaction");
    }
    long end = base.end() + encoded.bytes().length;
    return log.committed(
        new LogState(
            changed, base.format(), base.file(), end, base.baseLength(), encoded.commit()));
  }

  void shrinkReserve() throws IOException {
    file.shrinkReserve(read().end());
  }

  /// True if most of the log may be obsolete, or if it has grown halfway to its limit.
  ///
  /// @param compacted its length after the last compaction
  static boolean isCompactionDue(long length, long compacted) {
    return length > COMPACT_FROM
        && length > Math.min(4 * compacted, (compacted + LogFile.MAX_LENGTH) / 2);
  }

  /// Replaces the file with one that contains exactly these rows. This writer's lock is on the old
  /// file, so it must not write again.
  LogState replace(Tables tables, int format, long number) throws IOException {
    return log.write(fence, tables, format, number);
  }

  @Override
  public void close() throws IOException {
    try (file) {
      fence.close();
    } finally {
      log.writerClosed();
    }
  }
}
