// SPDX-License-Identifier: Apache-2.0
package io.varve.image.chain;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.image.BackingReference;
import io.varve.image.GuestOffset;
import io.varve.image.LayerFormat;
import io.varve.image.WritableLayer.ZeroMode;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.qcow2.TestImages;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/// Guests write, give up, flush and read, while layers get on top of each other and are merged into
/// the active one.
class SnapshotsBesideGuestsTest {
  private static final int GUESTS = 3;
  private static final int STRETCH = 1 << 20;
  private static final int LAYERS = 9;

  @TempDir Path folder;

  private volatile boolean over;

  /// Zeros of a layer go with it when its data alone is kept in the active one.
  private volatile boolean zeros;

  private Path make(int number, boolean subclusters) throws IOException {
    BackingReference base =
        number == 0 ? null : new BackingReference("layer" + (number - 1), "qcow2");
    Path path = folder.resolve("layer" + number);
    try (FileStorage file = FileStorage.create(path, LockMode.NONE)) {
      Qcow2Create.create(
          file,
          Qcow2CreateOptions.ofSize((long) GUESTS * STRETCH)
              .withClusterBits(14)
              .withExtendedL2(subclusters)
              .withBacking(base));
    }
    return path;
  }

  private @Nullable Void guest(Chain disk, long start, Random random) throws IOException {
    byte[] expected = new byte[STRETCH];
    int steps = 0;
    while (!over || steps++ < 10) {
      int at = random.nextInt(STRETCH - 1);
      int length = 1 + random.nextInt(Math.min(60_000, STRETCH - at));
      switch (random.nextInt(9)) {
        case 0, 1, 2, 3 -> {
          byte[] bytes = new byte[length];
          random.nextBytes(bytes);
          disk.write(GuestOffset.of(start + at), ByteBuffer.wrap(bytes));
          System.arraycopy(bytes, 0, expected, at, length);
        }
        case 4 -> {
          if (zeros) {
            disk.zero(GuestOffset.of(start + at), length, ZeroMode.UNMAP);
            Arrays.fill(expected, at, at + length, (byte) 0);
          }
        }
        case 5 -> disk.flush();
        case 6 -> disk.keep(GuestOffset.of(start + at), length);
        default -> {
          ByteBuffer found = ByteBuffer.allocate(length);
          disk.read(GuestOffset.of(start + at), found);
          assertThat(Arrays.mismatch(found.array(), 0, length, expected, at, at + length))
              .as("first difference from %d on", start + at)
              .isEqualTo(-1);
        }
      }
    }
    return null;
  }

  @ParameterizedTest
  @CsvSource({"false,false", "true,false", "false,true", "true,true"})
  void eachReadsWhatItWrote(boolean subclusters, boolean merges) throws Exception {
    zeros = !merges;
    Path first = make(0, subclusters);
    List<String> notices = new ArrayList<>();
    ChainOptions options =
        ChainOptions.readWrite(OpenGate.anyPlainFile()).withNotices(notices::add).withOpenLayers(4);
    try (Chain disk = Chain.open(first, LayerFormat.QCOW2, options);
        ExecutorService threads = Executors.newFixedThreadPool(GUESTS)) {
      List<Future<Void>> guests = new ArrayList<>();
      for (int i = 0; i < GUESTS; i++) {
        long start = (long) i * STRETCH;
        Random random = new Random(i);
        Callable<Void> guest = () -> guest(disk, start, random);
        guests.add(threads.submit(guest));
      }
      try {
        for (int i = 1; i < LAYERS; i++) {
          Path next = make(i, subclusters);
          disk.addOverlay(next);
          if (merges && i % 3 == 2) {
            disk.keep(GuestOffset.ZERO, disk.size());
            disk.layersReplaced(List.of(folder.resolve("layer" + (i - 1))), next);
          }
        }
      } finally {
        over = true;
      }
      for (Future<Void> guest : guests) {
        guest.get();
      }
    }
    assertThat(notices).isEmpty();
    for (int i = 0; i < LAYERS; i++) {
      try (FileStorage file =
          FileStorage.open(folder.resolve("layer" + i), FileAccess.READ_ONLY, LockMode.NONE)) {
        assertThat(TestImages.check(file).corruptions()).isZero();
        assertThat(TestImages.check(file).leaks()).isZero();
      }
    }
  }
}
