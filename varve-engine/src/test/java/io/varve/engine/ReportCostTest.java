// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.model.SpaceView;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// What reports and snapshots read of a large, fragmented disk. Each call is a new engine.
class ReportCostTest {
  private static final int TABLES = 80;

  /// The guest range of an L2 table.
  private static final long SPAN = 256L * MIB;

  /// A fifth of one layer's L2 tables.
  private static final long FEW_BYTES = MIB;

  @TempDir Path folder;
  private TestBed bed;
  private final Random random = new Random(1);

  @BeforeEach
  void open() {
    bed = new TestBed(folder).withPool().withDisk("a", TABLES * SPAN);
    // Only files that were changed a while ago are cached.
    bed.passes(Duration.ofDays(36_500));
    for (String name : List.of("s1", "s2")) {
      scatter("p/a", TABLES);
      bed.varve.snapshots().create(at("p/a"), name, SnapshotKindChoice.STORAGE);
    }
  }

  @AfterEach
  void close() {
    bed.close();
  }

  private void scatter(String disk, int tables) {
    try (DiskSession session = bed.varve.data().open(at(disk), true)) {
      for (long at = 0; at < tables * SPAN; at += SPAN / 2) {
        session.write(at + random.nextInt(3) * 4096L, ByteBuffer.allocate(8192));
      }
    }
  }

  private static long bytesRead() throws IOException {
    String line = Files.readAllLines(Path.of("/proc/thread-self/io")).getFirst();
    return Long.parseLong(line.substring("rchar: ".length()));
  }

  private long bytesReadBy(Consumer<Varve> command) throws IOException {
    assumeTrue(Files.exists(Path.of("/proc/thread-self/io")), "the kernel counts no I/O");
    long before = bytesRead();
    try (Varve varve = bed.again(StepHook.NONE)) {
      command.accept(varve);
    }
    return bytesRead() - before;
  }

  private static List<Object> reports(Varve varve) {
    return List.of(
        varve.disks().list("p"),
        varve.snapshots().list(at("p/a")),
        varve.space().disks("p"),
        varve.space().heldBySnapshots("p"));
  }

  private void assertReportsMatchAnUncachedEngine() {
    // For this clock, every file has just been changed.
    try (Varve uncached = Varve.open(bed.config.withClock(() -> Instant.EPOCH));
        Varve cached = bed.again(StepHook.NONE)) {
      assertThat(reports(cached)).isEqualTo(reports(uncached));
      assertThat(cached.space().pool("p")).isEqualTo(uncached.space().pool("p"));
    }
  }

  @Test
  void reportsReadFrozenIndexesOnce() throws IOException {
    assertThat(bytesReadBy(ReportCostTest::reports)).isGreaterThan(FEW_BYTES);
    assertThat(bytesReadBy(ReportCostTest::reports)).isLessThan(FEW_BYTES);
    scatter("p/a", 2);
    assertThat(bytesReadBy(ReportCostTest::reports)).isLessThan(FEW_BYTES);
  }

  @Test
  void mergesAreEstimatedOnce() throws IOException {
    assertThat(bytesReadBy(varve -> varve.space().pool("p"))).isGreaterThan(FEW_BYTES);
    assertThat(bytesReadBy(varve -> varve.space().pool("p"))).isLessThan(FEW_BYTES);
  }

  @Test
  void mergeEstimatesDoNotScanTheIndexesAgain() throws IOException {
    long index = 2L * TABLES * (64 << 10);
    assertThat(bytesReadBy(varve -> varve.space().pool("p"))).isLessThan(2 * index);
  }

  /// Each layer's index is larger than the cache that a merge has for it.
  @Test
  @Tag("slow")
  void aFlattenReadsALargeIndexOnce() throws IOException {
    int tables = 800;
    bed.varve.disks().create("p", "b", DiskSpec.of(tables * SPAN).withClusterSize(64 << 10));
    scatter("p/b", tables);
    bed.varve.snapshots().create(at("p/b"), "s", SnapshotKindChoice.STORAGE);
    bed.varve.clones().fast(at("p/b@s"), "c");
    bed.varve.clones().flatten(at("p/c"));
    long index = tables * (64L << 10);
    long data = bed.varve.snapshots().show(at("p/b@s")).space().allocatedBytes() - index;
    assertThat(bytesReadBy(varve -> varve.jobs().runAll("p"))).isLessThan(3 * index / 2 + data);
    assertThat(bed.varve.disks().show(at("p/c")).depth()).isOne();
  }

  @Test
  void aSnapshotReadsNoLargeIndex() throws IOException {
    bed.withDisk("b", TABLES * SPAN);
    scatter("p/b", TABLES);
    List<SnapshotView> made = new ArrayList<>();
    assertThat(
            bytesReadBy(varve ->
                made.add(varve.snapshots().create(at("p/b"), "s", SnapshotKindChoice.STORAGE))))
        .isLessThan(FEW_BYTES);
    SpaceView counted = bed.varve.snapshots().show(at("p/b@s")).space();
    assertThat(made.getFirst().space().indexBytes()).isEqualTo(counted.indexBytes());
    assertThat(made.getFirst().space().dataBytes())
        .isBetween(counted.dataBytes(), counted.dataBytes() + 4L * MIB);
  }

  @Test
  void cachedReportsFollowEveryChange() throws IOException {
    List<Runnable> changes =
        List.of(
            () -> scatter("p/a", 3),
            () -> bed.varve.clones().fast(at("p/a@s1"), "c"),
            () -> scatter("p/c", 40),
            () -> scatter("p/a", 30),
            () -> bed.varve.disks().resize(at("p/c"), 20 * SPAN, true),
            () -> bed.varve.snapshots().delete(List.of(at("p/a@s1")), Duration.ofDays(1)),
            () -> bed.varve.snapshots().delete(at("p/a@s2")),
            bed::runJobs);
    for (Runnable change : changes) {
      change.run();
      assertReportsMatchAnUncachedEngine();
    }
    assertThat(cacheFiles()).hasSize(bed.layerFiles().size() + 1);
  }

  @Test
  @Tag("slow")
  void aDamagedCacheFileIsIgnored() throws IOException {
    assertReportsMatchAnUncachedEngine();
    assertThat(cacheFiles()).hasSize(3);
    for (Path file : cacheFiles()) {
      byte[] bytes = Files.readAllBytes(file);
      bytes[bytes.length / 2] ^= 1;
      for (int length : new int[] {3, bytes.length}) {
        Files.write(file, Arrays.copyOf(bytes, length));
        scatter("p/a", 1);
        assertReportsMatchAnUncachedEngine();
      }
    }
  }

  private List<Path> cacheFiles() throws IOException {
    try (Stream<Path> files = Files.walk(folder.resolve("home/looks"))) {
      return files.filter(Files::isRegularFile).toList();
    }
  }
}
