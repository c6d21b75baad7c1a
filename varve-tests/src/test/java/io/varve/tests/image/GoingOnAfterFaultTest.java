// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.image;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.image.Below;
import io.varve.image.GuestOffset;
import io.varve.image.WritableLayer.ZeroMode;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Options;
import io.varve.image.qcow2.check.CheckProgress;
import io.varve.image.qcow2.check.CheckReport;
import io.varve.image.qcow2.check.Qcow2Check;
import io.varve.image.storage.internal.ForwardingStorage;
import io.varve.testkit.CrashImage;
import io.varve.testkit.CrashStorage;
import io.varve.testkit.Fault;
import io.varve.testkit.FaultyStorage;
import io.varve.testkit.GuestReader;
import io.varve.testkit.SeededTest;
import io.varve.testkit.SparseBytes;
import io.varve.testkit.SparseStorage;
import io.varve.testkit.Stamp;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.SplittableRandom;
import java.util.random.RandomGenerator;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/// Guest threads write and flush; one call of the storage fails; they go on, and the power goes.
/// Nothing that a flush promised is missing, and no cluster has two owners.
class GoingOnAfterFaultTest {
  /// Each thread has two stretches for itself, so far apart that their L1 entries may lie in
  /// sectors of their own.
  private static final long APART = 2 << 20;

  private static final long PART = 2 * APART;

  private static final int WRITTEN = 48 << 10;
  private static final int STEPS = 14;

  /// One of so many crashes is judged.
  private static final int JUDGED = 6;

  private static final ImageShape FINE = new ImageShape(3, 9, 4, false);
  private static final int MORE_THAN_COUNTED_AHEAD = 64;

  private final List<GuestLog> logs = new ArrayList<>();

  @SeededTest(40)
  void nothingPromisedIsMissing(RandomGenerator random) throws Exception {
    int threads = 1 + random.nextInt(4) % 3;
    ImageShape shape = shape(random);
    SparseBytes bytes = new SparseBytes();
    Qcow2Create.create(SparseStorage.of(bytes), shape.options(threads * PART));
    CrashStorage disk = new CrashStorage(bytes);
    SlowStorage slow = new SlowStorage(ForwardingStorage.handleOn(disk), random.nextLong());
    FaultyStorage faulty = new FaultyStorage(slow);
    for (int i = 0; i < threads; i++) {
      logs.add(new GuestLog());
    }
    Fault fault = Fault.values()[random.nextInt(Fault.values().length)];
    String scene = "%s, %d threads, %s".formatted(shape, threads, fault);

    Qcow2Layer layer = open(faulty);
    faulty.failCall(random.nextInt(90), fault, false);
    run(layer, disk, random);
    run(open(ForwardingStorage.handleOn(disk)), disk, random);
    judgeSome(disk, random, scene);
  }

  /// Two new tables are referred to from two sectors of the L1 table, and the flush breaks off
  /// between them. What goes into the first table afterwards needs its counts first.
  @ParameterizedTest
  @EnumSource(
      value = Fault.class,
      names = {"IO_ERROR", "TORN_WRITE", "WRITTEN", "NO_SPACE"})
  @Tag("slow")
  void aFlushThatBrokeOffLeavesNoClusterToTwoOwners(Fault fault) throws IOException {
    for (int call = 0; ; call++) {
      SparseBytes bytes = new SparseBytes();
      Qcow2Create.create(SparseStorage.of(bytes), FINE.options(3 * APART));
      CrashStorage disk = new CrashStorage(bytes);
      FaultyStorage faulty = new FaultyStorage(ForwardingStorage.handleOn(disk));
      Qcow2Layer layer = open(faulty);
      write(layer, 0, 1);
      write(layer, 2 * APART, 2);
      faulty.failCall(call, fault, false);
      try {
        layer.flush();
      } catch (IOException _) {
        faulty.heal();
      }
      for (int i = 1; i < MORE_THAN_COUNTED_AHEAD; i++) {
        write(layer, 512L * i, 2 + i);
      }
      try {
        layer.flush();
      } catch (IOException _) {
        // The first failure was a flush: the layer takes nothing more.
      }
      String where = "%s at call %d".formatted(fault, call);
      judgeSome(disk, new SplittableRandom(call), where);
      if (!faulty.struck()) {
        return;
      }
    }
  }

  private static void write(Qcow2Layer layer, long at, int number) throws IOException {
    try {
      layer.write(GuestOffset.of(at), Stamp.data(at, 512, number), Below.NOTHING);
    } catch (IOException _) {
      // See above.
    }
  }

  private static ImageShape shape(RandomGenerator random) {
    return new ImageShape(3, random.nextBoolean() ? 9 : 12, 2 + random.nextInt(5), false);
  }

  private static Qcow2Layer open(io.varve.image.storage.Storage storage) throws IOException {
    return Qcow2Layer.open(storage, Qcow2Options.readWrite());
  }

  /// Lets every thread take its steps, then closes.
  private void run(Qcow2Layer layer, CrashStorage disk, RandomGenerator random) throws Exception {
    List<Thread> guests = new ArrayList<>();
    List<Throwable> failures = java.util.Collections.synchronizedList(new ArrayList<>());
    for (int i = 0; i < logs.size(); i++) {
      GuestLog log = logs.get(i);
      long part = i * PART;
      RandomGenerator own = new SplittableRandom(random.nextLong());
      guests.add(Thread.ofPlatform().unstarted(() -> guest(layer, disk, log, part, own)));
      guests.getLast().setUncaughtExceptionHandler((_, e) -> failures.add(e));
    }
    guests.forEach(Thread::start);
    for (Thread guest : guests) {
      guest.join();
    }
    assertThat(failures).isEmpty();
    try {
      layer.close();
      logs.forEach(log -> log.flushed(disk.now()));
    } catch (IOException _) {
      logs.forEach(GuestLog::cutOff);
    }
  }

  /// A guest goes on after an error, as one does whose file system was remounted.
  private static void guest(
      Qcow2Layer layer, CrashStorage disk, GuestLog log, long part, RandomGenerator random) {
    for (int i = 0; i < STEPS; i++) {
      try {
        step(layer, disk, log, part, random);
      } catch (IOException _) {
        // What it promised is judged.
      }
    }
  }

  private static void step(
      Qcow2Layer layer, CrashStorage disk, GuestLog log, long part, RandomGenerator random)
      throws IOException {
    int kind = random.nextInt(5);
    if (kind == 0) {
      layer.flush();
      log.flushed(disk.now());
      return;
    }
    int length = 512 * random.nextInt(1, 24);
    long stretch = part + random.nextInt(2) * APART;
    long at = stretch + 512L * random.nextInt((WRITTEN - length) / 512);
    long number = kind == 1 ? 0 : random.nextLong(1, 1L << 40);
    log.change(
        at,
        length,
        number,
        () -> {
          if (number == 0) {
            layer.zero(GuestOffset.of(at), length, ZeroMode.UNMAP, Below.NOTHING);
          } else {
            layer.write(GuestOffset.of(at), Stamp.data(at, length, number), Below.NOTHING);
          }
        });
  }

  private void judgeSome(CrashStorage disk, RandomGenerator random, String scene) {
    disk.images(
        random,
        2,
        image -> {
          if (random.nextInt(JUDGED) == 0) {
            judge(image, scene);
          }
        });
  }

  private void judge(CrashImage image, String scene) {
    try {
      CheckReport report =
          Qcow2Check.check(SparseStorage.of(image.bytes().fork()), CheckProgress.NONE);
      assertThat(report.sound()).as("%s", report).isTrue();
      try (Qcow2Layer layer = open(SparseStorage.of(image.bytes()))) {
        GuestReader reader = GuestReader.of(layer, Below.NOTHING);
        for (int i = 0; i < 2 * logs.size(); i++) {
          logs.get(i / 2).assertKept(reader, i * APART, i * APART + WRITTEN, image.point());
        }
      }
    } catch (IOException | AssertionError e) {
      throw new AssertionError(scene + ", " + image + ": " + e.getMessage(), e);
    }
  }
}
