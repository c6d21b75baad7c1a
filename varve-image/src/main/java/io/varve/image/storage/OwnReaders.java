// SPDX-License-Identifier: Apache-2.0
package io.varve.image.storage;

import io.varve.ffi.FileLocks;
import io.varve.ffi.SystemCallException;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/// Tracks this process's descriptors that hold the [LockMode.Permission#READ] lock on an image.
///
/// The kernel treats each descriptor as a separate lock owner, and reports only one conflicting
/// lock. To detect a reader in another process, all our descriptors but one therefore release the
/// byte temporarily. The remaining one keeps it, so other processes see no change.
///
/// **Threads.** Thread-safe. Queries and opens of the same file are serialized.
final class OwnReaders {
  private static final long BYTE = LockMode.Permission.READ.hasByte();

  /// Guards itself and all lists in it; no system call is made under its lock.
  private static final Map<FileKey, OwnReaders> BY_FILE = new HashMap<>();

  private final List<FileLocks> all = new ArrayList<>();

  private OwnReaders() {}

  /// Registers a descriptor and locks the byte. Returns false if a conflicting lock prevents that.
  static boolean join(FileKey file, FileLocks locks) throws IOException {
    OwnReaders readers;
    synchronized (BY_FILE) {
      readers = BY_FILE.get(file);
      if (readers == null) {
        readers = new OwnReaders();
        BY_FILE.put(file, readers);
      }
      if (!readers.all.contains(locks)) {
        readers.all.add(locks);
      }
    }
    synchronized (readers) {
      return locks.tryShared(BYTE, 1);
    }
  }

  /// Unlocks the byte and unregisters the descriptor before it is closed. Otherwise a concurrent
  /// query could mistake its lock for that of another process.
  static void leave(FileKey file, FileLocks locks) throws IOException {
    OwnReaders readers;
    synchronized (BY_FILE) {
      readers = BY_FILE.get(file);
      if (readers == null || !readers.all.contains(locks)) {
        return;
      }
    }
    synchronized (readers) {
      try {
        locks.unlock(BYTE, 1);
      } finally {
        readers.forget(file, locks);
      }
    }
  }

  private void forget(FileKey file, FileLocks locks) {
    synchronized (BY_FILE) {
      if (all.remove(locks) && all.isEmpty()) {
        BY_FILE.remove(file);
      }
    }
  }

  /// True if the process of `locks`, which has joined, is the only one that reads the image.
  static boolean alone(FileKey file, FileLocks locks) throws IOException {
    OwnReaders readers;
    synchronized (BY_FILE) {
      readers = BY_FILE.get(file);
      if (readers == null || !readers.all.contains(locks)) {
        throw new IllegalStateException("asked by a descriptor without the lock of a reader");
      }
    }
    synchronized (readers) {
      return !locks.heldByAnyReader(BYTE, 1) || readers.aloneWithoutOthers(locks);
    }
  }

  private boolean aloneWithoutOthers(FileLocks locks) throws IOException {
    List<FileLocks> others;
    synchronized (BY_FILE) {
      others = new ArrayList<>(all);
    }
    others.remove(locks);
    if (others.isEmpty()) {
      return false;
    }
    List<FileLocks> unlocked = new ArrayList<>();
    try {
      for (FileLocks other : others) {
        try {
          other.unlock(BYTE, 1);
          unlocked.add(other);
        } catch (SystemCallException _) {
          // A shared file system has revoked its locks. If it still holds one, that counts as a
          // reader.
        }
      }
      return !locks.heldByAnyReader(BYTE, 1);
    } finally {
      relock(unlocked);
    }
  }

  /// Reacquires the released locks. There can be no conflict, because the querying descriptor still
  /// holds the byte.
  private static void relock(List<FileLocks> others) throws IOException {
    IOException failure = null;
    for (FileLocks other : others) {
      try {
        other.tryShared(BYTE, 1);
      } catch (IOException e) {
        failure = e;
      }
    }
    if (failure != null) {
      throw failure;
    }
  }
}
