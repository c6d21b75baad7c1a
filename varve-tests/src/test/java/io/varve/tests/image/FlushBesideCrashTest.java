// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.image;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.image.Below;
import io.varve.image.GuestOffset;
import io.varve.image.WritableLayer.ZeroMode;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2Intake;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Options;
import io.varve.image.qcow2.check.CheckProgress;
import io.varve.image.qcow2.check.CheckReport;
import io.varve.image.qcow2.check.Qcow2Check;
import io.varve.image.qcow2.compress.ClusterPacker;
import io.varve.testkit.CrashImage;
import io.varve.testkit.CrashStorage;
import io.varve.testkit.GuestReader;
import io.varve.testkit.ReferenceDisk;
import io.varve.testkit.SeededTest;
import io.varve.testkit.SparseBytes;
import io.varve.testkit.SparseStorage;
import io.varve.testkit.Stamp;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.SplittableRandom;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.random.RandomGenerator;
import org.junit.jupiter.api.Tag;

/// Guests write, give up and flush side by side on an overlay, while the flush of one is under way
/// and snapshots come and go; then the power goes. Each reads what it wrote, nothing flushed is
/// missing, and what nobody wrote is what the base shows.
@Tag("slow")
class FlushBesideCrashTest {
  private static final int PART = 160 << 10;
  private static final int STEPS = 40;
  private static final long IN_BASE = 7;

  /// One of so many crashes is judged.
  private static final int JUDGED = 12;

  private final List<GuestLog> logs = new ArrayList<>();
  private Below base = Below.NOTHING;
  private int parts;

  /// A thread with a part of the disk for itself.
  private record Guest(
      Qcow2Layer layer,
      CrashStorage disk,
      GuestLog log,
      Below base,
      ReferenceDisk expected,
      long part,
      RandomGenerator random)
      implements Callable<Void> {
    @Override
    public Void call() throws IOException {
      for (int i = 0; i < STEPS; i++) {
        step();
      }
      return null;
    }

    private void step() throws IOException {
      int length = 512 * random.nextInt(1, random.nextInt(6) == 0 ? 120 : 12);
      long at = part + 512L * random.nextInt((PART - length) / 512);
      long number = random.nextLong(8, 1L << 40);
      if (base.isNothing() && random.nextInt(20) > 0) {
        writeWhole(number);
        return;
      }
      switch (random.nextInt(12)) {
        case 0, 1 -> {
          layer.flush();
          log.flushed(disk.now());
        }
        case 2 -> {
          log.change(at, length, 0, () -> zero(at, length));
          expected.zero(at, length);
        }
        case 3 ->
            assertThat(GuestReader.of(layer, base).bytes(part, PART))
                .isEqualTo(expected.bytes(part, PART));
        case 4 -> {
          // As a merge does, of what shows here already.
          ByteBuffer shown = ByteBuffer.wrap(expected.bytes(at, length));
          new Qcow2Intake(layer).fill(GuestOffset.of(at), shown, base);
        }
        case 5 -> {
          layer.discard(GuestOffset.of(at), length, base);
          int cluster = layer.clusterSize();
          long from = Math.ceilDiv(at, cluster) * cluster;
          long whole = Math.max(0, (at + length) / cluster * cluster - from);
          log.change(from, whole, 0, () -> {});
          expected.zero(from, whole);
        }
        case 6, 7 -> pack(at / layer.clusterSize() * layer.clusterSize(), number);
        default -> {
          log.change(
              at,
              length,
              number,
              () -> layer.write(GuestOffset.of(at), Stamp.data(at, length, number), base));
          expected.write(at, Stamp.data(at, length, number));
        }
      }
    }

    /// Writes whole clusters, which need no more than one barrier, and flushes now and then.
    private void writeWhole(long number) throws IOException {
      int cluster = layer.clusterSize();
      int length = cluster * random.nextInt(1, 4);
      long at = part + (long) cluster * random.nextInt((PART - length) / cluster);
      log.change(
          at,
          length,
          number,
          () -> layer.write(GuestOffset.of(at), Stamp.data(at, length, number), base));
      expected.write(at, Stamp.data(at, length, number));
      if (random.nextInt(4) == 0) {
        layer.flush();
        log.flushed(disk.now());
      }
    }

    /// Writes a compressed cluster, whose second half is zero.
    private void pack(long at, long number) throws IOException {
      int cluster = layer.clusterSize();
      log.change(
          at, cluster, 0, () -> layer.zero(GuestOffset.of(at), cluster, ZeroMode.UNMAP, base));
      int length = cluster / 1024 * 512;
      if (length > 0) {
        try (ClusterPacker packer = new ClusterPacker(layer.newEncoder(), cluster)) {
          packer.cleared().put(Stamp.data(at, length, number));
          ByteBuffer packed = packer.pack();
          log.change(at, length, number, () -> layer.writeCompressed(GuestOffset.of(at), packed));
          expected.zero(at, cluster);
          expected.write(at, Stamp.data(at, length, number));
        }
      } else {
        expected.zero(at, cluster);
      }
    }

    private void zero(long at, int length) throws IOException {
      ZeroMode mode = random.nextBoolean() ? ZeroMode.UNMAP : ZeroMode.KEEP;
      layer.zero(GuestOffset.of(at), length, mode, base);
    }
  }

  @SeededTest(60)
  void nothingPromisedIsMissing(RandomGenerator random) throws Exception {
    parts = random.nextInt(2, 5);
    long size = (long) parts * PART;
    ReferenceDisk below = new ReferenceDisk(size);
    boolean overlay = random.nextInt(3) > 0;
    if (overlay) {
      below.write(0, Stamp.data(0, (int) size, IN_BASE));
    }
    base = overlay ? below.copy().asBase() : Below.NOTHING;
    boolean subclusters = random.nextInt(3) == 0;
    ImageShape shape =
        new ImageShape(
            3, subclusters ? 14 : random.nextInt(9, 14), 3 + random.nextInt(4), subclusters);
    SparseBytes bytes = new SparseBytes();
    Qcow2Create.create(SparseStorage.of(bytes), shape.options(size));
    CrashStorage disk = new CrashStorage(bytes);
    Qcow2Options options =
        Qcow2Options.readWrite().withCacheBytes(random.nextBoolean() ? 0 : 1 << 20);
    boolean snapshots = random.nextBoolean();

    try (Qcow2Layer layer = Qcow2Layer.open(new SlowStorage(disk, random.nextLong()), options);
        ExecutorService threads = Executors.newFixedThreadPool(parts + 1)) {
      List<Callable<Void>> work = new ArrayList<>();
      for (int i = 0; i < parts; i++) {
        GuestLog log = new GuestLog();
        log.change((long) i * PART, PART, overlay ? IN_BASE : 0, () -> {});
        log.flushed(disk.now());
        logs.add(log);
        RandomGenerator own = new SplittableRandom(random.nextLong());
        work.add(new Guest(layer, disk, log, base, below.copy(), (long) i * PART, own));
      }
      if (snapshots) {
        work.add(() -> changeTheWhole(layer));
      }
      for (Future<Void> done : threads.invokeAll(work)) {
        done.get();
      }
    }
    logs.forEach(log -> log.flushed(disk.now()));
    disk.images(
        random,
        2,
        image -> {
          if (random.nextInt(JUDGED) == 0) {
            judge(image, shape + ", " + parts + " threads");
          }
        });
    logs.clear();
  }

  private static Void changeTheWhole(Qcow2Layer layer) throws IOException {
    for (int i = 0; i < 3; i++) {
      layer.snapshots().create("s" + i, Instant.EPOCH);
      layer.resize(layer.size() + PART, Below.NOTHING);
      if (i > 0) {
        layer.snapshots().delete("s" + (i - 1));
      }
    }
    return null;
  }

  private void judge(CrashImage image, String scene) {
    try {
      if ((image.bytes().bytes(79, 1)[0] & 1) == 0) {
        CheckReport report =
            Qcow2Check.check(SparseStorage.of(image.bytes().fork()), CheckProgress.NONE);
        assertThat(report.sound()).as("%s", report).isTrue();
      }
      try (Qcow2Layer layer =
          Qcow2Layer.open(
              SparseStorage.of(image.bytes()), Qcow2Options.readWrite().withRequireWhole(true))) {
        GuestReader reader = GuestReader.of(layer, base);
        for (int i = 0; i < parts; i++) {
          logs.get(i).assertKept(reader, (long) i * PART, (i + 1L) * PART, image.point());
        }
      }
    } catch (IOException | AssertionError e) {
      throw new AssertionError(scene + ", " + image + ": " + e.getMessage(), e);
    }
  }
}
