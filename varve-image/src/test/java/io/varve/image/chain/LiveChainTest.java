// SPDX-License-Identifier: Apache-2.0
package io.varve.image.chain;

import static io.varve.image.qcow2.TestImages.check;
import static io.varve.image.qcow2.TestImages.pattern;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.image.BackingChainException;
import io.varve.image.BackingReference;
import io.varve.image.GuestOffset;
import io.varve.image.ImageInUseException;
import io.varve.image.Layer;
import io.varve.image.LayerFormat;
import io.varve.image.WritableLayer.ZeroMode;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Options;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.NoSpaceException;
import io.varve.image.storage.Storage;
import io.varve.image.storage.internal.ForwardingStorage;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.channels.ClosedChannelException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/// A disk in use, whose layers change beneath its guest.
class LiveChainTest {
  private static final int CLUSTER = 64 << 10;
  private static final int SIZE = 16 * CLUSTER;

  @TempDir Path folder;

  /// By the names of their files.
  private final Map<String, InterruptedStorage> reads = new HashMap<>();

  private final List<String> notices = new ArrayList<>();

  /// Comes before a file of the disk is opened.
  private Runnable opening = () -> {};

  private final Semaphore flushing = new Semaphore(0);
  private final Semaphore mayFlush = new Semaphore(0);
  private volatile boolean flushWaits;
  private boolean flushFails;

  /// Flushes of a store that gets full after them.
  private int flushesLeft = Integer.MAX_VALUE;

  private Path file(String name) {
    return folder.resolve(name);
  }

  private Path make(String name, @Nullable String base) throws IOException {
    BackingReference backing = base == null ? null : new BackingReference(base, "qcow2");
    try (FileStorage file = FileStorage.create(file(name), LockMode.NONE)) {
      Qcow2Create.create(file, Qcow2CreateOptions.ofSize(SIZE).withBacking(backing));
    }
    return file(name);
  }

  private Storage wrap(Storage storage) {
    opening.run();
    InterruptedStorage wrapped = new InterruptedStorage(new Failing(storage));
    reads.put(Path.of(storage.name()).getFileName().toString(), wrapped);
    return wrapped;
  }

  private final class Failing extends ForwardingStorage {
    Failing(Storage inner) {
      super(inner);
    }

    @Override
    public void flush() throws IOException {
      if (flushWaits && name().equals(file("old").toString())) {
        flushing.release();
        mayFlush.acquireUninterruptibly();
      }
      if (flushFails || flushesLeft-- <= 0) {
        throw new NoSpaceException("no room for what was written");
      }
      super.flush();
    }
  }

  private ChainOptions options() {
    return ChainOptions.readWrite(OpenGate.anyPlainFile())
        .withWrap(this::wrap)
        .withNotices(notices::add);
  }

  private Chain open(String name) throws IOException {
    return Chain.open(file(name), LayerFormat.QCOW2, options());
  }

  /// Makes a layer that holds a value in some clusters, and leaves it.
  private void fill(String name, @Nullable String base, int first, int clusters, int value)
      throws IOException {
    make(name, base);
    try (Chain disk = open(name)) {
      write(disk, first, clusters, value);
    }
  }

  private static void write(Chain disk, int first, int clusters, int value) throws IOException {
    disk.write(
        GuestOffset.of((long) first * CLUSTER),
        ByteBuffer.wrap(pattern(clusters * CLUSTER, value)));
  }

  private static byte[] read(Chain disk, int first, int clusters) throws IOException {
    ByteBuffer bytes = ByteBuffer.allocate(clusters * CLUSTER);
    disk.read(GuestOffset.of((long) first * CLUSTER), bytes);
    return bytes.array();
  }

  private static void mergeIntoTheTop(Chain disk, Path gone, Path top) throws IOException {
    disk.keep(GuestOffset.ZERO, SIZE);
    disk.layersReplaced(List.of(gone), top);
  }

  @Test
  void aReadShowsNothingOlderWhenAMergeIntoTheActiveLayerEndsInItsMidst() throws IOException {
    fill("base", null, 0, 2, 1);
    fill("middle", "base", 1, 1, 2);
    make("top", "middle");
    try (Chain disk = open("top")) {
      // The first cluster comes from the base. The second did not, until the middle was gone.
      reads.get("base").afterNextRead(() -> mergeIntoTheTop(disk, file("middle"), file("top")));

      byte[] seen = read(disk, 0, 2);

      assertThat(disk.depth()).isEqualTo(2);
      assertThat(seen[0]).isEqualTo((byte) 1);
      assertThat(seen[CLUSTER]).isEqualTo((byte) 2);
    }
  }

  @Test
  void dataDoesNotPassForZeroWhenAMergeIntoTheActiveLayerEndsMeanwhile() throws IOException {
    fill("base", null, 5, 1, 1);
    fill("middle", "base", 1, 1, 2);
    make("top", "middle");
    try (Chain disk = open("top")) {
      reads.get("base").afterNextRead(() -> mergeIntoTheTop(disk, file("middle"), file("top")));

      assertThat(disk.readsAsZero(GuestOffset.ZERO, 2 * CLUSTER)).isFalse();
      assertThat(disk.depth()).isEqualTo(2);
    }
  }

  @Test
  void aSnapshotIsThereAlthoughTheOldFileIsNotLeftInOrder() throws IOException {
    try (Qcow2Layer layer =
        Qcow2Layer.open(
            FileStorage.open(make("old", null), FileAccess.READ_WRITE, LockMode.WRITER),
            Qcow2Options.readWrite())) {
      layer.bitmaps().add("backup", CLUSTER, true);
    }
    try (Chain disk = open("old")) {
      write(disk, 0, 1, 1);
      // Data and counts, and the reference to them. The bitmap is stored after that.
      flushesLeft = 2;
      disk.addOverlay(make("next", "old"));
      flushesLeft = Integer.MAX_VALUE;

      assertThat(disk.top().name()).isEqualTo(file("next").toString());
      assertThat(notices).hasSize(1);
      assertThat(notices.getFirst()).contains(file("old") + ": frozen", "flush failed");
      write(disk, 1, 1, 2);
      assertThat(read(disk, 0, 1)).containsOnly(1);
    }
    try (Chain old = open("old");
        FileStorage file = FileStorage.open(file("old"), FileAccess.READ_ONLY, LockMode.NONE)) {
      assertThat(read(old, 0, 1)).containsOnly(1);
      assertThat(read(old, 1, 1)).containsOnly(0);
      assertThat(check(file).sound()).isTrue();
    }
  }

  @Test
  @Timeout(60)
  void aSnapshotHoldsUpNothingButFlushesAndOtherReaders() throws Exception {
    make("old", null);
    make("next", "old");
    try (Chain disk = open("old");
        ExecutorService threads = Executors.newCachedThreadPool()) {
      write(disk, 0, 2, 1);
      flushWaits = true;
      Future<?> snapshot = threads.submit(() -> call(() -> disk.addOverlay(file("next"))));
      flushing.acquire();
      try {
        write(disk, 1, 1, 2);
        assertThat(read(disk, 0, 2)).startsWith(1).endsWith(2);
        assertThat(disk.top().name()).isEqualTo(file("next").toString());
        assertThatThrownBy(() -> readOld().close()).isInstanceOf(ImageInUseException.class);
        Future<?> flush = threads.submit(() -> call(disk::flush));
        assertThatThrownBy(() -> flush.get(50, TimeUnit.MILLISECONDS))
            .isInstanceOf(TimeoutException.class);
        assertThat(snapshot).isNotDone();
        flushWaits = false;
        mayFlush.release(100);
        flush.get();
        snapshot.get();
      } finally {
        flushWaits = false;
        mayFlush.release(100);
      }
      readOld().close();
      assertThatThrownBy(
              () -> FileStorage.open(file("old"), FileAccess.READ_WRITE, LockMode.WRITER))
          .isInstanceOf(ImageInUseException.class);
      assertThat(notices).isEmpty();
    }
    try (Chain old = open("old")) {
      assertThat(read(old, 0, 2)).containsOnly(1);
    }
  }

  private FileStorage readOld() throws IOException {
    return FileStorage.open(file("old"), FileAccess.READ_ONLY, LockMode.SHARED_READER);
  }

  private static @Nullable Object call(ThrowingCallable what) {
    try {
      what.call();
      return null;
    } catch (Throwable e) {
      throw new IllegalStateException(e);
    }
  }

  @Test
  void aSnapshotWhoseDataCannotBeFlushedIsNoneAndNoFlushOfTheDiskSucceeds() throws IOException {
    make("old", null);
    make("next", "old");
    Chain disk = open("old");
    write(disk, 0, 1, 1);
    flushFails = true;
    assertThatThrownBy(() -> disk.addOverlay(file("next"))).isInstanceOf(NoSpaceException.class);
    flushFails = false;

    write(disk, 1, 1, 2);
    assertThat(read(disk, 0, 1)).containsOnly(1);
    assertThat(read(disk, 1, 1)).containsOnly(2);
    for (int i = 0; i < 2; i++) {
      assertThatThrownBy(disk::flush).hasMessageContaining("an earlier flush failed");
    }
    assertThatThrownBy(() -> readOld().close()).isInstanceOf(ImageInUseException.class);
    assertThat(notices).isEmpty();
    assertThatThrownBy(disk::close).hasMessageContaining("an earlier flush failed");
  }

  @Test
  void ofTwoSnapshotsOfOneStateTheSecondIsRefused() throws IOException {
    make("old", null);
    make("first", "old");
    make("second", "old");
    Chain[] disk = new Chain[1];
    boolean[] taken = {false};
    OpenGate gate =
        (layer, base) -> {
          if (disk[0] != null && !taken[0]) {
            taken[0] = true;
            disk[0].addOverlay(file("first"));
            write(disk[0], 0, 1, 1);
          }
          return layer.resolveSibling(base.name());
        };
    try (Chain open = Chain.open(file("old"), LayerFormat.QCOW2, ChainOptions.readWrite(gate))) {
      disk[0] = open;
      assertThatThrownBy(() -> open.addOverlay(file("second")))
          .isInstanceOf(BackingChainException.class)
          .hasMessageContaining("the active layer is now " + file("first"));
      assertThat(read(open, 0, 1)).containsOnly(1);
    }
  }

  /// The lowest layer need not state zeros: nothing lies beneath it.
  @Test
  void aReadShowsNothingOlderWhileSeveralLayersBecomeOne() throws IOException {
    fill("low", null, 3, 1, 5);
    make("middle", "low");
    make("high", "middle");
    try (Chain disk = open("high")) {
      disk.zero(GuestOffset.of(3L * CLUSTER), CLUSTER, ZeroMode.UNMAP);
    }
    make("top", "high");
    make("merged", null);
    try (Chain disk = open("top")) {
      assertThat(read(disk, 3, 1)).containsOnly(0);
      Files.move(file("merged"), file("high"), StandardCopyOption.REPLACE_EXISTING);
      List<byte[]> seen = new ArrayList<>();
      opening =
          () -> {
            try {
              seen.add(read(disk, 3, 1));
            } catch (IOException e) {
              throw new UncheckedIOException(e);
            }
          };
      disk.layersReplaced(List.of(file("middle"), file("low")), file("high"));
      seen.add(read(disk, 3, 1));
      assertThat(seen).hasSizeGreaterThan(1).allSatisfy(each -> assertThat(each).containsOnly(0));
      assertThat(disk.depth()).isEqualTo(2);
    }
  }

  @Test
  void aClosedDiskRefusesEverything() throws IOException {
    fill("base", null, 0, 2, 1);
    make("top", "base");
    make("next", "top");
    Chain disk = open("top");
    disk.close();
    disk.close();

    List<ThrowingCallable> calls =
        List.of(
            () -> disk.zero(GuestOffset.ZERO, CLUSTER, ZeroMode.UNMAP),
            () -> disk.discard(GuestOffset.ZERO, CLUSTER),
            () -> write(disk, 0, 1, 2),
            () -> disk.keep(GuestOffset.ZERO, CLUSTER),
            () -> disk.flush(),
            () -> disk.resize(2 * SIZE),
            () -> read(disk, 0, 1),
            () -> disk.where(GuestOffset.ZERO, CLUSTER),
            () -> disk.readsAsZero(GuestOffset.ZERO, CLUSTER),
            () -> disk.addOverlay(file("next")),
            () -> disk.keepOpen(List.of(file("base"))),
            () -> disk.layersReplaced(List.of(file("base")), file("top")));
    for (ThrowingCallable call : calls) {
      assertThatThrownBy(call).isInstanceOf(ClosedChannelException.class);
    }
  }

  @Test
  void aLayerThatWasHandedOutStaysOpenAfterAMergeThatDidNotHappen() throws IOException {
    for (int i = 0; i < 16; i++) {
      fill("l" + i, i == 0 ? null : "l" + (i - 1), i, 1, i + 1);
    }
    try (Chain disk = Chain.open(file("l15"), LayerFormat.QCOW2, options().withOpenLayers(4))) {
      Layer handedOut = disk.layer(15);
      disk.keepOpen(List.of(file("l0")));
      disk.letClose(List.of(file("l0")));
      read(disk, 0, 16);

      ByteBuffer bytes = ByteBuffer.allocate(CLUSTER);
      handedOut.readHeld(GuestOffset.ZERO, bytes);
      assertThat(bytes.array()).isEqualTo(pattern(CLUSTER, 1));
    }
  }
}
