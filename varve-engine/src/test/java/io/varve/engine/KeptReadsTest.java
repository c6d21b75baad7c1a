// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.POOL;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.model.HostIo;
import io.varve.engine.model.JobState;
import io.varve.engine.model.JobView;
import io.varve.engine.model.RescanSpec;
import io.varve.engine.model.SnapshotKindChoice;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.SplittableRandom;
import java.util.UUID;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// What is read from a clone while a job is to fill it.
final class KeptReadsTest {
  private static final int BLOCKS = 64;
  private static final Duration LONG = Duration.ofSeconds(60);

  @TempDir Path root;

  private static TestBed full(Path root) {
    TestBed bed = new TestBed(root).withPool();
    // A read keeps a whole cluster then, which is easy to count.
    bed.varve.pools().setExtendedL2(POOL, false);
    bed.withDisk("d", (long) BLOCKS * BLOCK);
    for (int i = 0; i < BLOCKS; i++) {
      bed.write("d", (long) i * BLOCK, i + 1, BLOCK);
    }
    bed.varve.clones().fast(at("d"), "c");
    return bed;
  }

  private static int read(DiskSession session, long offset) {
    ByteBuffer some = ByteBuffer.allocate(512);
    session.read(offset, some);
    return some.get(0) & 0xff;
  }

  /// Copies are made behind the reads. Tables are written too, so that what was written alone does
  /// not tell that the last copy has begun.
  private static void awaitWritten(DiskSession session, long bytes) {
    long end = System.nanoTime() + LONG.toNanos();
    while (copied(session) < bytes && System.nanoTime() < end) {
      LockSupport.parkNanos(1_000_000);
    }
    assertThat(copied(session)).isGreaterThanOrEqualTo(bytes);
  }

  private static long copied(DiskSession session) {
    HostIo host = session.io().host();
    return Math.min(host.readBytes(), host.writeBytes());
  }

  @Test
  void staysInTheCloneAndIsNotMovedAgain() {
    try (TestBed bed = full(root)) {
      long all = bed.varve.clones().previewFlatten(at("c")).movedBytes();
      assertThat(all).isEqualTo(BLOCKS * BLOCK);
      String job = bed.varve.clones().flatten(at("c")).toString();
      try (DiskSession session = bed.varve.data().open(at("c"), true)) {
        assertThat(bed.varve.jobs().run(job).state()).isEqualTo(JobState.WAITING);
        assertThat(read(session, 5L * BLOCK + 4096)).isEqualTo(6);
        assertThat(read(session, 9L * BLOCK)).isEqualTo(10);
        awaitWritten(session, 2 * BLOCK);
      }
      // What was not copied by the end of the session is left to the job.
      long kept = bed.varve.jobs().show(job).doneBytes();
      assertThat(kept).isIn((long) BLOCK, 2L * BLOCK);
      assertThat(bed.varve.clones().previewFlatten(at("c")).movedBytes()).isEqualTo(all - kept);
      JobView done = bed.varve.jobs().run(job);
      assertThat(done.state()).as("%s", done).isEqualTo(JobState.DONE);
      assertThat(done.doneBytes()).isEqualTo(all);
      assertThat(done.totalBytes()).isEqualTo(all);
      assertThat(bed.readAll("c")).isEqualTo(bed.readAll("d"));
    }
  }

  @Test
  void isNotKeptWithoutAJobOrWhileItIsPaused() {
    try (TestBed bed = full(root)) {
      readAllOf(bed, "c");
      String job = bed.varve.clones().flatten(at("c")).toString();
      bed.varve.jobs().pause(job);
      readAllOf(bed, "c");
      assertThat(bed.varve.clones().previewFlatten(at("c")).movedBytes()).isEqualTo(BLOCKS * BLOCK);
    }
  }

  /// A layer that a snapshot froze is filled by the job alone: a copy above it would not spare it.
  @Test
  void isNotKeptAboveASnapshotOfTheClone() {
    try (TestBed bed = full(root)) {
      bed.varve.snapshots().create(at("c"), "own", SnapshotKindChoice.AUTO);
      bed.varve.clones().flatten(at("c"));
      readAllOf(bed, "c");
      assertThat(bed.varve.disks().show(at("c")).space().dataBytes()).isZero();
    }
  }

  private static void readAllOf(TestBed bed, String disk) {
    try (DiskSession session = bed.varve.data().open(at(disk), true)) {
      for (int i = 0; i < BLOCKS; i++) {
        assertThat(read(session, (long) i * BLOCK)).isEqualTo(i + 1);
      }
    }
  }

  @Test
  void aJobMakesRoomForWhoeverWritesToTheCloneItFills() {
    try (TestBed bed = full(root)) {
      UUID job = bed.varve.clones().flatten(at("c"));
      boolean[] asked = {false};
      Varve worker =
          Varve.open(
              bed.config.withProgress((_, _, _) -> {
                if (!asked[0]) {
                  asked[0] = true;
                  assertAsksForRoom(bed);
                }
              }));
      assertThat(worker.jobs().run(job.toString()).state()).isEqualTo(JobState.WAITING);
      assertThat(asked[0]).isTrue();
      bed.write("c", 0, 99, BLOCK);
      assertThat(worker.jobs().run(job.toString()).state()).isEqualTo(JobState.DONE);
      assertThat(bed.read("c", 0)).isEqualTo(99);
      assertThat(bed.read("c", BLOCK)).isEqualTo(2);
    }
  }

  /// The job has the layer until its next step, which comes after this.
  private static void assertAsksForRoom(TestBed bed) {
    try (DiskSession session = bed.varve.data().open(at("c"), true)) {
      throw new AssertionError("opened beside a job that fills the layer in: " + session);
    } catch (BusyException _) {
      assertThat(bed.varve.jobs().list(POOL, false))
          .allMatch(job -> job.state() == JobState.WAITING);
    }
  }

  /// Reads, and so copies, run against writes, zeros and discards of the same blocks.
  @Test
  void neverUndoesAWrite() throws InterruptedException {
    long seed = Long.getLong("varve.seed", 20_261_217L);
    System.out.println("seed " + seed);
    try (TestBed bed = full(root)) {
      UUID job = bed.varve.clones().flatten(at("c"));
      byte[] expected = bed.readAll("c");
      SplittableRandom random = new SplittableRandom(seed);
      for (int round = 0; round < 4; round++) {
        try (DiskSession session = bed.varve.data().open(at("c"), true)) {
          Thread reader = Thread.ofPlatform().start(reads(session, random.split()));
          for (int i = 0; i < 100; i++) {
            change(session, expected, random);
          }
          reader.join();
          ByteBuffer found = ByteBuffer.allocate(expected.length);
          session.read(0, found);
          assertThat(found.array()).isEqualTo(expected);
        }
      }
      assertThat(bed.readAll("c")).isEqualTo(expected);
      assertThat(bed.varve.jobs().run(job.toString()).state()).isEqualTo(JobState.DONE);
      assertThat(bed.readAll("c")).isEqualTo(expected);
      assertThat(bed.varve.pools().rescan(POOL, RescanSpec.REFUSE).findings()).isEmpty();
    }
  }

  private static Runnable reads(DiskSession session, SplittableRandom random) {
    return () -> {
      for (int i = 0; i < 300; i++) {
        session.read((long) random.nextInt(BLOCKS) * BLOCK, ByteBuffer.allocate(4096));
      }
    };
  }

  private static void change(DiskSession session, byte[] expected, SplittableRandom random) {
    int sectors = random.nextInt(1, 2 * BLOCK / 512);
    int from = random.nextInt(expected.length / 512 - sectors) * 512;
    int to = from + sectors * 512;
    byte value = (byte) (random.nextInt(4) == 0 ? 0 : random.nextInt(100, 200));
    Arrays.fill(expected, from, to, value);
    if (value == 0) {
      session.zero(from, to - from);
    } else {
      session.write(from, ByteBuffer.wrap(expected, from, to - from));
    }
    if (random.nextInt(10) == 0) {
      session.flush();
    }
  }

  @Test
  void takesUpNoMoreThanTheDiskShows() {
    try (TestBed bed = new TestBed(root).withPool().withDisk("d", 4 * MIB)) {
      bed.write("d", 0, 1, BLOCK);
      bed.varve.clones().fast(at("d"), "c");
      bed.varve.clones().flatten(at("c"));
      try (DiskSession session = bed.varve.data().open(at("c"), true)) {
        ByteBuffer all = ByteBuffer.allocate(4 * MIB);
        session.read(0, all);
        awaitWritten(session, BLOCK);
      }
      assertThat(bed.varve.disks().show(at("c")).space().dataBytes()).isEqualTo(BLOCK);
    }
  }
}
