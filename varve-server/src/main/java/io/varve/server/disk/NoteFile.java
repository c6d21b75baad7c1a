// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.Zeros;
import java.io.Closeable;
import java.io.IOException;
import java.lang.invoke.VarHandle;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.List;

/// A file that two processes of one boot see alike, however the first one ends: it is written
/// through memory. It has two halves of notes, each with a stamp. A note counts if it has the stamp
/// of its half, so that a new stamp empties a half at once.
///
/// ```
/// 0   stamp of half 0
/// 8   stamp of half 1; the half with the lower stamp has the older notes
/// 16  when the writer was last known to live, milliseconds
/// 64  half 0, then half 1: notes of 48 bytes: stamp, guest offset, length, host offset, layer
/// ```
///
/// One half takes notes, while the other waits for a flush. The file is sparse: a half is allocated
/// as it fills, and freed after its flush.
///
/// **Threads.** Any.
final class NoteFile implements Closeable {
  /// Notes in a half. Each flush of the server's own costs its clients processor time, so it comes
  /// about when the kernel would begin to write as well.
  static final int ROOM = 512 << 10;

  /// Data that the notes of a half lead to. The next server has to copy it.
  static final long MOST_BYTES = 2L << 30;

  private static final int HEAD = 64;
  private static final int NOTE = 48;
  private static final int SIZE = HEAD + 2 * ROOM * NOTE;
  private static final int ALIVE = 16;

  /// Notes that are allocated at a time.
  private static final int STEP = 256;

  /// Notes that stay allocated in an empty half.
  private static final int KEPT = 16 * STEP;

  private final FileStorage file;
  private final long mostBytes;
  private final ByteBuffer memory;
  private final int[] allocated = new int[2];

  /// How often the halves have changed places.
  private volatile long turns;

  /// The other half waits for a flush.
  private boolean waiting;

  private int used;
  private long bytes;
  private volatile boolean due;

  /// A range that a client changed.
  ///
  /// @param host where its data lies in the layer's file; below zero if it reads as zero
  /// @param layer number of the layer
  record Note(long offset, long length, long host, int layer) {
    long end() {
      return offset + length;
    }

    boolean isZero() {
      return host < 0;
    }
  }

  private NoteFile(FileStorage file, long mostBytes) throws IOException {
    this.file = file;
    this.mostBytes = mostBytes;
    try (FileChannel mapped =
        FileChannel.open(file.path(), StandardOpenOption.READ, StandardOpenOption.WRITE)) {
      this.memory = mapped.map(FileChannel.MapMode.READ_WRITE, 0, SIZE);
    }
    allocate(0);
    allocate(1);
    memory.putLong(0, 1).putLong(8, 2);
  }

  /// Makes an empty one.
  ///
  /// @param mostBytes counts where it is less than [#MOST_BYTES]
  static NoteFile create(Path path, long mostBytes) throws IOException {
    Files.deleteIfExists(path);
    FileStorage file = FileStorage.create(path, LockMode.NONE);
    try {
      return new NoteFile(file, Math.min(mostBytes, MOST_BYTES));
    } catch (IOException | RuntimeException e) {
      file.close();
      throw e;
    }
  }

  /// Comes before the memory is touched: on a full store a missing page would end the process.
  private void allocate(int half) throws IOException {
    Zeros.write(file, at(ROOM, half, allocated[half]), STEP * NOTE);
    allocated[half] += STEP;
  }

  /// Called for a half that is empty.
  private void free(int half) {
    int many = allocated[half] - KEPT;
    if (many > 0) {
      allocated[half] = KEPT;
      try {
        file.punch(at(ROOM, half, KEPT), (long) many * NOTE);
      } catch (IOException _) {
        // The room stays allocated.
      }
    }
  }

  private static int at(int room, int half, int slot) {
    return HEAD + (half * room + slot) * NOTE;
  }

  void lives(long millis) {
    memory.putLong(ALIVE, millis);
  }

  /// Refuses a note from before the last turn: it may be outdated, and would outlive the flush.
  ///
  /// @param seen [#turns] before the caller looked into the index
  /// @return false if the halves have turned since, or else if a flush has to make room
  synchronized boolean add(Note note, long seen) {
    boolean room = hasRoom();
    if (!room && !waiting) {
      turn();
      due = true;
    }
    if (!room || seen != turns) {
      return false;
    }
    int half = half();
    int at = at(ROOM, half, used++);
    memory.putLong(at + 8, note.offset);
    memory.putLong(at + 16, note.length);
    memory.putLong(at + 24, note.host);
    memory.putInt(at + 32, note.layer);
    // The stamp makes the note count, so it comes last.
    VarHandle.releaseFence();
    memory.putLong(at, memory.getLong(8 * half));
    bytes += note.host < 0 ? 0 : note.length;
    if (used >= ROOM / 2 || bytes >= mostBytes / 2) {
      due = true;
    }
    return true;
  }

  /// The one that takes notes.
  private int half() {
    return (int) (turns & 1);
  }

  private boolean hasRoom() {
    if (used == ROOM || bytes >= mostBytes) {
      return false;
    }
    try {
      if (used == allocated[half()]) {
        allocate(half());
      }
      return true;
    } catch (IOException _) {
      // The store is full. More flushes make up for that.
      return false;
    }
  }

  /// True if a flush should begin now, to end before the room does.
  boolean isDue() {
    return due;
  }

  /// All notes made so far go with the flush of any higher turn.
  long turns() {
    return turns;
  }

  /// Called before a flush. Later notes go to the other half, if that is empty.
  ///
  /// @return what [#flushed] takes
  synchronized long turn() {
    if (!waiting) {
      waiting = true;
      turns++;
      used = 0;
      bytes = 0;
    }
    due = false;
    return turns;
  }

  /// Empties the half that has waited since before a flush, unless another flush has done so.
  synchronized void flushed(long turn) {
    if (waiting && turn == turns) {
      memory.putLong(8 * (1 - half()), memory.getLong(8 * half()) + 1);
      waiting = false;
      free(1 - half());
    }
  }

  /// When the process that has left this file was last known to live, milliseconds.
  static long lastAlive(Path path) throws IOException {
    try (FileStorage file = FileStorage.open(path, FileAccess.READ_ONLY, LockMode.NONE)) {
      ByteBuffer millis = ByteBuffer.allocate(Long.BYTES);
      file.read(ALIVE, millis);
      return millis.getLong(0);
    }
  }

  /// Reads the notes of another process, in the order in which it made them. Its halves may have
  /// another length.
  static List<Note> read(Path path) throws IOException {
    try (FileStorage file = FileStorage.open(path, FileAccess.READ_ONLY, LockMode.NONE)) {
      long size = file.size();
      if (size <= HEAD || size > SIZE || (size - HEAD) % (2 * NOTE) != 0) {
        throw new IOException(path + ": has %d bytes, not %d".formatted(size, SIZE));
      }
      ByteBuffer head = ByteBuffer.allocate(HEAD);
      file.read(0, head);
      int room = (int) (size - HEAD) / (2 * NOTE);
      int older = head.getLong(0) < head.getLong(8) ? 0 : 1;
      List<Note> notes = new ArrayList<>();
      for (int half : new int[] {older, 1 - older}) {
        read(file, at(room, half, 0), at(room, half, room), head.getLong(8 * half), notes);
      }
      return notes;
    }
  }

  /// Reads a half up to the first step without a note.
  private static void read(FileStorage file, int from, int to, long stamp, List<Note> notes)
      throws IOException {
    ByteBuffer step = ByteBuffer.allocate(STEP * NOTE);
    int before = -1;
    for (int start = from; start < to && notes.size() > before; start += step.capacity()) {
      before = notes.size();
      file.read(start, step.clear().limit(Math.min(step.capacity(), to - start)));
      for (int at = 0; at < step.limit(); at += NOTE) {
        if (step.getLong(at) == stamp) {
          notes.add(
              new Note(
                  step.getLong(at + 8),
                  step.getLong(at + 16),
                  step.getLong(at + 24),
                  step.getInt(at + 32)));
        }
      }
    }
  }

  @Override
  public void close() throws IOException {
    file.close();
  }
}
