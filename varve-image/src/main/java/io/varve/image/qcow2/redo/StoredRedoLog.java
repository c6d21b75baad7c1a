// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.redo;

import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/// A redo log that another process has left. Anybody can create files in its directory, so owner,
/// mode and content are all checked.
public final class StoredRedoLog implements Closeable {
  /// `S_IFREG` with mode 0600.
  private static final int PRIVATE_FILE = 0100600;

  private final FileStorage file;
  private final RedoHeader header;
  private final int capacity;
  private final int head;
  private final int tail;
  private final boolean failed;

  /// The file is not a log that can be trusted.
  public static final class DamagedLogException extends IOException {
    private static final long serialVersionUID = 1L;

    DamagedLogException(String message) {
      super(message);
    }
  }

  private StoredRedoLog(FileStorage file) throws IOException {
    this.file = file;
    ByteBuffer start = ByteBuffer.allocate(RedoHeader.BYTES);
    file.read(0, start);
    RedoHeader found = RedoHeader.decode(start);
    long slots = (file.size() - RedoHeader.BYTES) / RedoRecord.BYTES;
    if (found == null || slots > RedoLog.MAX_CAPACITY) {
      throw damaged("its header is invalid");
    }
    this.header = found;
    this.capacity = (int) slots;
    this.head = start.getInt(RedoHeader.WINDOW_AT);
    this.tail = start.getInt(RedoHeader.WINDOW_AT + Integer.BYTES);
    this.failed = start.getInt(RedoHeader.FAILED_AT) != 0;
    if (head != tail && (Math.min(head, tail) < 0 || Math.max(head, tail) >= capacity)) {
      throw damaged("its records are outside the file");
    }
  }

  /// @param owner the user id that the file must belong to
  /// @throws java.nio.file.NoSuchFileException if there is no such log
  /// @throws java.nio.file.AccessDeniedException if it belongs to another user
  public static StoredRedoLog open(Path path, int owner, FileAccess access) throws IOException {
    Map<String, Object> stat =
        Files.readAttributes(path, "unix:uid,mode", LinkOption.NOFOLLOW_LINKS);
    if (!stat.equals(Map.of("uid", owner, "mode", PRIVATE_FILE))) {
      throw new DamagedLogException(path + " is not a file of user " + owner + " with mode 0600");
    }
    FileStorage file = FileStorage.open(path, access, LockMode.NONE);
    try {
      return new StoredRedoLog(file);
    } catch (IOException | RuntimeException e) {
      file.close();
      throw e;
    }
  }

  private IOException damaged(String why) {
    return new DamagedLogException(file.name() + " is damaged: " + why);
  }

  public RedoHeader header() {
    return header;
  }

  /// True if a flush of the layer failed, so that the records may lead to data that is gone.
  public boolean hasFailed() {
    return failed;
  }

  public boolean isEmpty() {
    return head == tail;
  }

  /// The records, oldest first.
  public List<RedoRecord> records() throws IOException {
    List<RedoRecord> records = new ArrayList<>();
    if (head > tail) {
      read(head, capacity, records);
      read(0, tail, records);
    } else if (head < tail) {
      read(head, tail, records);
    }
    return records;
  }

  private void read(int from, int to, List<RedoRecord> records) throws IOException {
    ByteBuffer bytes = ByteBuffer.allocate((to - from) * RedoRecord.BYTES);
    file.read(RedoLog.position(from), bytes);
    for (int at = 0; at < bytes.capacity(); at += RedoRecord.BYTES) {
      RedoRecord record = RedoRecord.read(bytes, at, header.salt());
      if (record == null) {
        throw damaged("record " + records.size() + " has a wrong checksum");
      }
      records.add(record);
    }
  }

  /// Drops all records, once they are durable in the layer.
  public void clear() throws IOException {
    file.write(RedoHeader.WINDOW_AT, ByteBuffer.allocate(Long.BYTES));
  }

  /// See [RedoLog#markFailed()].
  public void markFailed() throws IOException {
    file.write(RedoHeader.FAILED_AT, ByteBuffer.allocate(Integer.BYTES).putInt(0, 1));
  }

  public void delete() throws IOException {
    Files.deleteIfExists(file.path());
  }

  @Override
  public void close() throws IOException {
    file.close();
  }
}
