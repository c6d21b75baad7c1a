// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.redo;

import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.NoSpaceException;
import io.varve.image.storage.internal.Zeros;
import java.io.Closeable;
import java.io.IOException;
import java.lang.invoke.VarHandle;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;

/// The writing end of a redo log: a ring of records in a mapped file. An append makes no system
/// call, except to allocate memory in steps of 64 KiB. The file is locked while it is open.
///
/// **Threads.** Any.
public final class RedoLog implements Closeable {
  /// Records in a ring: 16 MiB.
  public static final int MAX_CAPACITY = 512 << 10;

  private static final int STEP = 2048;

  private final FileStorage file;
  private final ByteBuffer memory;
  private final int capacity;
  private final long salt;

  /// Slots that are backed by memory. Touching another one could raise SIGBUS.
  private int allocated;

  private int head;
  private volatile int size;
  private long appended;
  private boolean closed;

  private RedoLog(FileStorage file, RedoHeader header, int capacity) throws IOException {
    this.file = file;
    this.capacity = capacity;
    this.salt = header.salt();
    file.write(0, header.encode());
    allocate();
    try (FileChannel channel =
        FileChannel.open(file.path(), StandardOpenOption.READ, StandardOpenOption.WRITE)) {
      this.memory = channel.map(FileChannel.MapMode.READ_WRITE, 0, position(capacity));
    }
  }

  /// Creates an empty log that only this user can read. Never replaces a file.
  public static RedoLog create(Path path, RedoHeader header, int capacity) throws IOException {
    Files.createFile(
        path, PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-------")));
    FileStorage file = null;
    try {
      file = FileStorage.open(path, FileAccess.READ_WRITE, LockMode.WRITER);
      return new RedoLog(file, header, capacity);
    } catch (IOException | RuntimeException e) {
      try (FileStorage _ = file) {
        Files.deleteIfExists(path);
      }
      throw e;
    }
  }

  static int position(int slot) {
    return RedoHeader.BYTES + slot * RedoRecord.BYTES;
  }

  private void allocate() throws IOException {
    int slots = Math.min(STEP, capacity - allocated);
    Zeros.write(file, position(allocated), (long) slots * RedoRecord.BYTES);
    allocated += slots;
  }

  /// Returns false if the ring or the file system is full.
  public synchronized boolean append(RedoRecord record) throws IOException {
    if (closed || size == capacity - 1) {
      return false;
    }
    int slot = (head + size) % capacity;
    if (slot == allocated) {
      try {
        allocate();
      } catch (NoSpaceException _) {
        return false;
      }
    }
    record.write(memory, position(slot), salt);
    appended++;
    publish(head, size + 1);
    return true;
  }

  /// One store, after those of the record: a killed process leaves the old window or the new one.
  private void publish(int newHead, int newSize) {
    head = newHead;
    size = newSize;
    VarHandle.releaseFence();
    memory.putLong(RedoHeader.WINDOW_AT, (long) newHead << 32 | (newHead + newSize) % capacity);
  }

  /// The number of records that were ever appended.
  public synchronized long appended() {
    return appended;
  }

  /// Drops the records that existed when [#appended()] returned `mark`.
  public synchronized void dropUpTo(long mark) {
    int kept = (int) Math.min(size, appended - mark);
    if (closed || kept == size) {
      return;
    }
    publish(kept == 0 ? 0 : (head + size - kept) % capacity, kept);
    if (kept == 0 && allocated > STEP) {
      allocated = STEP;
      try {
        file.punch(position(STEP), position(capacity) - position(STEP));
      } catch (IOException _) {
        // The memory stays allocated until the log is deleted.
      }
    }
  }

  /// True if at least this many eighths of the ring are in use.
  public boolean isFilledTo(int eighths) {
    return size >= capacity / 8 * eighths;
  }

  /// Records that the kernel may have dropped data of the layer. The log is never replayed then.
  public synchronized void markFailed() {
    if (!closed) {
      memory.putInt(RedoHeader.FAILED_AT, 1);
    }
  }

  /// Deletes the file, once the layer no longer names it.
  public synchronized void delete() throws IOException {
    try (file) {
      closed = true;
      Files.deleteIfExists(file.path());
      // The mapping would keep the memory until the next garbage collection.
      file.truncate(0);
    }
  }

  /// Leaves the file to the next process that opens the layer.
  @Override
  public synchronized void close() throws IOException {
    closed = true;
    file.close();
  }
}
