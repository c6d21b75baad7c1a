// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.image.BackingReference;
import io.varve.image.GuestOffset;
import io.varve.image.Layer;
import io.varve.image.LayerFormat;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainOptions;
import io.varve.image.chain.OpenGate;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.ForwardingStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.lang.ref.WeakReference;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

class UnflushedWritesTest {
  private static final int SIZE = 1 << 20;

  @TempDir Path folder;

  /// A disk that is snapshotted each minute would fill the memory of its server.
  @Test
  void aLayerThatWasMergedIsForgotten() throws Exception {
    Path first = make("first", null);
    try (Chain chain = open(first);
        UnflushedWrites writes = notesOf(chain)) {
      Path before = first;
      for (String name : new String[] {"second", "third"}) {
        write(chain, writes);
        before = snapshot(chain, writes, name, before);
      }
      WeakReference<Layer> merged = new WeakReference<>(chain.layer(1));
      write(chain, writes);
      snapshot(chain, writes, "fourth", before);
      chain.layerReplaced(folder.resolve("second"), folder.resolve("third"));
      for (int i = 0; i < 100 && merged.get() != null; i++) {
        System.gc();
        Thread.sleep(10);
      }
      assertThat(merged.get()).isNull();
    }
  }

  @Test
  @Timeout(value = 60, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
  void writesGoOnWhileTheServerFlushesByItself() throws Exception {
    CountDownLatch begun = new CountDownLatch(1);
    CompletableFuture<Void> store = new CompletableFuture<>();
    ChainOptions slow =
        ChainOptions.readWrite(OpenGate.anyPlainFile())
            .withWrap(file ->
                new ForwardingStorage(file) {
                  @Override
                  public void flush() throws IOException {
                    begun.countDown();
                    store.join();
                    super.flush();
                  }
                });
    try (Chain chain = Chain.open(make("first", null), LayerFormat.QCOW2, slow);
        UnflushedWrites writes = notesOf(chain)) {
      for (int i = 0; i < NoteFile.ROOM + 10; i++) {
        write(chain, writes);
      }

      begun.await();

      assertThat(noted()).hasSize(NoteFile.ROOM + 10);
      store.complete(null);
    }
  }

  @Test
  void aSnapshotEndsTheNotesOfItsLayer() throws IOException {
    Path first = make("first", null);
    try (Chain chain = open(first);
        UnflushedWrites writes = notesOf(chain)) {
      write(chain, writes);
      snapshot(chain, writes, "second", first);
      write(chain, writes);

      assertThat(noted()).extracting(NoteFile.Note::layer).containsExactly(1);
    }
  }

  @Test
  void anOverwriteNeedsANoteOnlyWhileTheIndexIsNotDurable() throws IOException {
    try (Chain chain = open(make("first", null));
        UnflushedWrites writes = notesOf(chain)) {
      write(chain, writes);
      write(chain, writes);
      assertThat(noted()).hasSize(2);

      writes.flush();
      write(chain, writes);
      assertThat(noted()).isEmpty();

      chain.discard(GuestOffset.of(0), SIZE);
      write(chain, writes);
      assertThat(noted()).hasSize(1);
    }
  }

  /// Put back after a kill, the zeros would cover an overwrite that has no note.
  @Test
  void anOverwriteIsNotedWhileOlderNotesAreLeft() throws IOException {
    try (Chain chain = open(make("first", null));
        UnflushedWrites writes = notesOf(chain)) {
      writes.snapshotBegins();
      writes.discarded(0, SIZE);
      write(chain, writes);
      writes.flush();

      write(chain, writes);

      assertThat(noted()).hasSize(3);
    }
  }

  /// The host may fail while a server puts writes back, and the home keeps the copy.
  @Test
  void aCopyFromBeforeTheLastBootIsDeleted() throws IOException {
    ClientNotes clients = new ClientNotes(Files.createDirectory(folder.resolve("run")), folder);
    Path old = Files.createFile(folder.resolve("key.copied"));
    assertThat(clients.copies().find("key")).isEqualTo(old);

    try (Chain chain = open(make("first", null))) {
      new UnflushedWrites("key", chain, clients).close();
    }

    assertThat(old).doesNotExist();
  }

  private static Chain open(Path file) throws IOException {
    return Chain.open(file, LayerFormat.QCOW2, ChainOptions.readWrite(OpenGate.anyPlainFile()));
  }

  private UnflushedWrites notesOf(Chain chain) throws IOException {
    return new UnflushedWrites("key", chain, new ClientNotes(folder, folder));
  }

  private List<NoteFile.Note> noted() throws IOException {
    return NoteFile.read(folder.resolve("key" + LeftWrites.NOTES));
  }

  private static void write(Chain chain, UnflushedWrites writes) throws IOException {
    chain.write(GuestOffset.of(0), ByteBuffer.allocate(4096).put(0, (byte) 1));
    writes.changed(0, 4096);
  }

  private Path snapshot(Chain chain, UnflushedWrites writes, String name, Path base)
      throws IOException {
    Path next = make(name, base);
    long turn = writes.snapshotBegins();
    chain.addOverlay(next);
    writes.snapshotTaken(turn);
    return next;
  }

  private Path make(String name, Path base) throws IOException {
    Path file = folder.resolve(name);
    BackingReference backing =
        base == null ? null : new BackingReference(base.getFileName().toString(), "qcow2");
    try (FileStorage storage = FileStorage.create(file, LockMode.NONE)) {
      Qcow2Create.create(storage, Qcow2CreateOptions.ofSize(SIZE).withBacking(backing));
    }
    return file;
  }
}
