// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import io.varve.engine.serve.DiskHost;
import io.varve.image.GuestOffset;
import io.varve.image.Layer;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainExtent;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.server.disk.NoteFile.Note;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Map;
import java.util.Objects;
import java.util.WeakHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;

/// Where the writes lie that clients have not flushed yet.
///
/// A VM goes on after its server was killed, and takes for written what it had an answer for. That
/// data is in the page cache, but the index that leads to it was in the memory of the server. So
/// each write notes where its data lies before it is answered, and the next server puts it back
/// ([LeftWrites]). With the host itself the notes are gone, and so is the VM.
///
/// A flush or a snapshot ends the notes that were made before it began. Where a client asks for
/// neither, the server flushes behind its writes. The client waits only if it outruns the store.
final class UnflushedWrites implements Closeable {
  /// Data that a half of the notes may lead to on a host without room.
  private static final long LEAST_BYTES = 32 << 20;

  private final Chain disk;
  private final ClientNotes clients;
  private final String key;
  private final Path about;
  private final Path file;
  private final NoteFile notes;

  /// A flush of the server's own is under way, or has failed.
  private final AtomicBoolean behind = new AtomicBoolean();

  private volatile Known known;

  /// Numbers of layers, as long as the disk has them: each snapshot adds one. Guarded by this.
  private final Map<Layer, Integer> numbers = new WeakHashMap<>();

  /// Of the next layer. Guarded by this.
  private int next;

  /// The index as the file has it; no note is older. Null if unknown.
  private volatile @Nullable Index durable;

  /// A state of the active layer's index.
  private record Index(Qcow2Layer layer, long changes) {
    static @Nullable Index of(Chain disk) {
      return disk.top() instanceof Qcow2Layer top ? new Index(top, top.indexChanges()) : null;
    }

    boolean isThatOf(Chain disk) {
      return disk.top() == layer && layer.indexChanges() == changes;
    }
  }

  /// The layer that the last note was about, and its number.
  private record Known(Layer layer, int number) {}

  /// @param disk that was just opened
  UnflushedWrites(String key, Chain disk, ClientNotes clients) throws IOException {
    this.disk = disk;
    this.durable = Index.of(disk);
    this.clients = clients;
    this.key = key;
    this.about = clients.about(key);
    this.file = clients.file(key, LeftWrites.NOTES);
    if (clients.isOwed(key)) {
      throw new IOException(
          "its unflushed writes from before the server crashed have not been replayed yet. Check"
              + " the log of varve serve, and restart it");
    }
    clients.copies().delete(key);
    Files.deleteIfExists(clients.file(key, DiskHost.OWED));
    Files.deleteIfExists(clients.file(key, DiskHost.PUTTING));
    // Both halves of the notes fit into half of the room.
    this.notes = NoteFile.create(file, Math.max(LEAST_BYTES, clients.copies().room() / 4));
    try {
      lives();
      clients.begin(key);
      this.known = know(disk.top());
    } catch (IOException | RuntimeException e) {
      notes.close();
      throw e;
    }
  }

  /// Told again and again while the server lives.
  void lives() {
    notes.lives(System.currentTimeMillis());
  }

  private int number(Layer layer) throws IOException {
    Known in = known;
    return in.layer == layer ? in.number : know(layer).number;
  }

  /// Called before the disk gets another layer. Returns what [#snapshotTaken] takes.
  long snapshotBegins() {
    return notes.turn();
  }

  /// A snapshot was taken: all that was written before it is durable. Its layer may be merged from
  /// now on, and notes of it lead nowhere.
  void snapshotTaken(long turn) throws IOException {
    durable = null;
    int first = number(disk.top());
    Files.writeString(about, NotedLayers.FROM + first + "\n", StandardOpenOption.APPEND);
    notes.flushed(turn);
  }

  private synchronized Known know(Layer layer) throws IOException {
    Integer number = numbers.get(layer);
    if (number == null) {
      Files.writeString(about, layer.name() + "\n", StandardOpenOption.APPEND);
      number = next++;
      numbers.put(layer, number);
    }
    known = new Known(layer, number);
    return known;
  }

  /// Notes a range that was written or zeroed, before the client has its answer.
  void changed(long offset, long length) throws IOException {
    Index inFile = durable;
    if (inFile != null && inFile.isThatOf(disk)) {
      // An overwrite in place: the index in the file leads to it.
      lives();
    } else {
      note(offset, length, true);
    }
  }

  /// Notes the zeros that a discard has left: else an older write would come back in their place.
  /// The rest of the range is unchanged, and may lie in a backing file.
  void discarded(long offset, long length) throws IOException {
    note(offset, length, false);
  }

  private void note(long offset, long length, boolean withData) throws IOException {
    long end = offset + length;
    for (long at = offset; at < end; ) {
      long turns = notes.turns();
      ChainExtent extent = disk.where(GuestOffset.of(at), end - at);
      boolean needed = withData || extent.readsAsZero();
      if (!needed || notes.add(noteOf(extent), turns)) {
        at = extent.end();
      } else if (turns == notes.turns()) {
        flush();
      }
    }
    lives();
    if (notes.isDue() && !behind.getAndSet(true)) {
      Thread.ofPlatform().daemon().name("flush").start(this::flushBehind);
    }
  }

  /// Zeros may come from beneath: they are noted of the newest layer.
  private Note noteOf(ChainExtent extent) throws IOException {
    boolean zero = extent.readsAsZero();
    Layer layer = zero ? disk.top() : Objects.requireNonNull(extent.layer());
    return new Note(
        extent.start(), extent.length(), zero ? -1 : extent.hostOffset(), number(layer));
  }

  private void flushBehind() {
    try {
      flush();
    } catch (IOException _) {
      // A client meets the error with its own flush, or when the notes are full.
    }
  }

  /// Flushes the disk. What was noted before need not be noted any more.
  void flush() throws IOException {
    Index index = Index.of(disk);
    long before = notes.turns();
    long turn = notes.turn();
    disk.flush();
    notes.flushed(turn);
    if (turn > before) {
      durable = index;
    }
    behind.set(false);
    lives();
  }

  /// The disk was flushed and closed.
  @Override
  public void close() throws IOException {
    notes.close();
    clients.end(key);
    Files.deleteIfExists(file);
  }
}
