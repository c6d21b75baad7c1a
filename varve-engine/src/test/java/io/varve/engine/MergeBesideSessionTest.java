// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.POOL;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.model.DiffSpec;
import io.varve.engine.model.JobState;
import io.varve.engine.model.JobView;
import io.varve.engine.model.SnapshotKindChoice;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/// Merges of layers of a disk that is in use.
@Tag("slow")
final class MergeBesideSessionTest {
  private static final int BLOCKS = 64;

  private TestBed bed;
  @TempDir Path root;

  @BeforeEach
  void open() {
    bed = new TestBed(root).withPool().withDisk("d", (long) BLOCKS * BLOCK);
  }

  @AfterEach
  void close() {
    bed.close();
  }

  /// Each snapshot holds a block of its own and one that the next one hides.
  private void chain(int depth) {
    for (int i = 1; i <= depth; i++) {
      bed.write("d", (long) (i % (BLOCKS - 1)) * BLOCK, i % 251, 2 * BLOCK);
      bed.varve.snapshots().create(at("d"), "s" + i, SnapshotKindChoice.AUTO);
    }
  }

  private static byte[] readAll(DiskSession session) {
    ByteBuffer all = ByteBuffer.allocate((int) session.size());
    session.read(0, all);
    return all.array();
  }

  @ParameterizedTest
  @CsvSource({"6, true", "6, false", "40, true", "40, false"})
  void aSessionReadsAndWritesOnWhileLayersBeneathItAreMerged(int depth, boolean sameProgram) {
    chain(depth);
    bed.readAll("d");
    byte[] expected = bed.readAll("d");
    Varve other = sameProgram ? bed.varve : bed.again(StepHook.NONE);
    try (DiskSession session = bed.varve.data().open(at("d"), true)) {
      session.read(0, ByteBuffer.allocate(512));
      List<DiskAddress> gone = new ArrayList<>();
      for (int i = 2; i < depth - 1; i += i % 4 == 0 ? 2 : 1) {
        gone.add(at("d@s" + i));
      }
      other.snapshots().delete(gone);
      List<JobView> jobs = other.jobs().runAll(POOL);
      // Long chains do not hold all their files open, and another program cannot be told.
      JobState state = sameProgram || depth < 32 ? JobState.DONE : JobState.WAITING;
      assertThat(jobs).isNotEmpty().allMatch(job -> job.state() == state);
      assertThat(readAll(session)).isEqualTo(expected);
      byte[] mine = new byte[BLOCK / 2];
      Arrays.fill(mine, (byte) 77);
      session.write(3L * BLOCK, ByteBuffer.wrap(mine));
      session.flush();
      System.arraycopy(mine, 0, expected, 3 * BLOCK, mine.length);
      assertThat(readAll(session)).isEqualTo(expected);
    }
    assertThat(bed.readAll("d")).isEqualTo(expected);
    assertThat(other.jobs().runAll(POOL)).allMatch(job -> job.state() == JobState.DONE);
    assertThat(bed.readAll("d")).isEqualTo(expected);
  }

  /// The snapshots between the first two and the last two, most of them.
  private static List<DiskAddress> inner(int depth) {
    List<DiskAddress> inner = new ArrayList<>();
    for (int i = 3; i < depth - 1; i += i % 4 == 0 ? 2 : 1) {
      inner.add(at("d@s" + i));
    }
    return inner;
  }

  /// A chain of 40 opens its files when it first reads them.
  @ParameterizedTest
  @ValueSource(ints = {8, 40})
  void everyReadFindsItsFilesWhileTheyChangePlaces(int depth) {
    chain(depth);
    bed.readAll("d");
    byte[] expected = bed.readAll("d");
    List<DiskSession> sessions = new ArrayList<>();
    List<String> steps = new ArrayList<>();
    Varve engine =
        bed.again((verb, step) -> {
          if (verb.equals("layer-merge") && !sessions.isEmpty()) {
            steps.add(step);
            // Nothing was read through this session yet: it opens its files at this moment.
            assertThat(readAll(sessions.removeFirst())).isEqualTo(expected);
          }
        });
    List<DiskSession> all = new ArrayList<>();
    for (int i = 0; i < 12; i++) {
      all.add(engine.data().open(at("d"), false));
    }
    try {
      engine.snapshots().delete(inner(depth));
      sessions.addAll(all);
      assertThat(engine.jobs().runAll(POOL)).allMatch(job -> job.state() == JobState.DONE);
      assertThat(steps).contains("switch", "unlink", "commit");
      all.forEach(session -> assertThat(readAll(session)).isEqualTo(expected));
    } finally {
      all.forEach(DiskSession::close);
    }
  }

  @ParameterizedTest
  @ValueSource(strings = {"switch", "unlink", "commit"})
  void aSessionReadsOnWhereAMergeBreaksOffAmongItsLastSteps(String broken) {
    chain(40);
    bed.readAll("d");
    byte[] expected = bed.readAll("d");
    boolean[] breaks = {true};
    Varve engine =
        bed.again((verb, step) -> {
          if (breaks[0] && verb.equals("layer-merge") && step.equals(broken)) {
            breaks[0] = false;
            throw new IllegalStateException("broken off");
          }
        });
    try (DiskSession session = engine.data().open(at("d"), true)) {
      engine.snapshots().delete(inner(40));
      engine.jobs().runAll(POOL);
      assertThat(breaks[0]).isFalse();
      // The next look at the disk brings the merge to its end.
      assertThat(bed.readAll("d@s39")).isNotEmpty();
      assertThat(readAll(session)).isEqualTo(expected);
      engine.jobs().runAll(POOL);
      assertThat(readAll(session)).isEqualTo(expected);
    }
    assertThat(bed.readAll("d")).isEqualTo(expected);
  }

  /// Files of this pool without a name that this process has open.
  private List<String> deletedFiles() throws IOException {
    String pool = bed.folder.toRealPath().toString();
    List<String> deleted = new ArrayList<>();
    try (DirectoryStream<Path> files = Files.newDirectoryStream(Path.of("/proc/self/fd"))) {
      for (Path file : files) {
        try {
          String name = Files.readSymbolicLink(file).toString();
          if (name.startsWith(pool) && name.endsWith(".qcow2 (deleted)")) {
            deleted.add(name);
          }
        } catch (NoSuchFileException _) {
          // Closed since.
        }
      }
    }
    return deleted;
  }

  @ParameterizedTest
  @CsvSource({"8, d, true", "8, d, false", "8, d@s7, false", "3, d@s3, false", "40, d@s39, false"})
  void aSessionLetsTheFilesOfMergedLayersGo(int depth, String source, boolean writable)
      throws IOException {
    chain(depth);
    try (DiskSession session = bed.varve.data().open(at(source), writable)) {
      byte[] expected = readAll(session);
      bed.varve.snapshots().delete(depth == 3 ? List.of(at("d@s2")) : inner(depth));
      assertThat(bed.varve.jobs().runAll(POOL)).allMatch(job -> job.state() == JobState.DONE);

      assertThat(deletedFiles()).isEmpty();
      assertThat(readAll(session)).isEqualTo(expected);
    }
  }

  /// What a diff is made from is found when it begins: layers, and how many lie above the base.
  @Test
  void aDiffGoesOnWhileItsLayersAreMerged() {
    chain(40);
    bed.readAll("d");
    ByteArrayOutputStream expected = new ByteArrayOutputStream();
    bed.varve.diffs().send(at("d@s2"), at("d@s39"), DiffSpec.USUAL, expected);
    ByteArrayOutputStream sent = new ByteArrayOutputStream();
    boolean[] merged = {false};
    OutputStream out =
        new OutputStream() {
          @Override
          public void write(int one) {
            write(new byte[] {(byte) one}, 0, 1);
          }

          @Override
          public void write(byte[] bytes, int from, int length) {
            if (!merged[0]) {
              merged[0] = true;
              bed.varve.snapshots().delete(inner(40));
              assertThat(bed.varve.jobs().runAll(POOL))
                  .allMatch(job -> job.state() == JobState.DONE);
            }
            sent.write(bytes, from, length);
          }
        };
    bed.varve.diffs().send(at("d@s2"), at("d@s39"), DiffSpec.USUAL, out);
    assertThat(sent.toByteArray()).isEqualTo(expected.toByteArray());
  }

  @Test
  void aMergeIntoTheActiveLayerMakesRoomForWhoeverWantsIt() {
    chain(1);
    bed.write("d", 30L * BLOCK, 9, 20 * BLOCK);
    bed.write("d", 0, 8, BLOCK);
    byte[] expected = bed.readAll("d");
    bed.varve.snapshots().delete(at("d@s1"));
    boolean[] opened = {false};
    Varve worker =
        Varve.open(
            bed.config.withProgress((_, _, _) -> {
              if (!opened[0]) {
                opened[0] = true;
                assertBusyThenRoom();
              }
            }));
    assertThat(worker.jobs().runAll(POOL)).allMatch(job -> job.state() == JobState.WAITING);
    assertThat(opened[0]).isTrue();
    assertThat(bed.readAll("d")).isEqualTo(expected);
    assertThat(bed.runJobs()).allMatch(job -> job.state() == JobState.DONE).hasSize(1);
    assertThat(bed.readAll("d")).isEqualTo(expected);
    assertThat(bed.layerFiles()).hasSize(1);
  }

  /// The job has the layer until its next step, which comes after this.
  private void assertBusyThenRoom() {
    try (DiskSession session = bed.varve.data().open(at("d"), true)) {
      throw new AssertionError("opened beside a job that fills the layer in: " + session);
    } catch (BusyException e) {
      assertThat(bed.varve.jobs().list(POOL, false))
          .allMatch(job -> job.state() == JobState.WAITING);
    }
  }

  @Test
  void aSnapshotIsTakenWhileAMergeOfItsDiskIsUnderWay() {
    chain(4);
    byte[] expected = bed.readAll("d");
    bed.varve.snapshots().delete(at("d@s2"));
    int[] taken = {0};
    Varve worker =
        Varve.open(
            bed.config.withProgress((_, _, _) -> {
              bed.varve.snapshots().create(at("d"), "during" + taken[0]++, SnapshotKindChoice.AUTO);
              bed.write("d", 60L * BLOCK, taken[0], 512);
            }));
    assertThat(worker.jobs().runAll(POOL)).allMatch(job -> job.state() == JobState.DONE);
    assertThat(taken[0]).isPositive();
    assertThat(bed.readAll("d@during0")).isEqualTo(expected);
    assertThat(bed.read("d", 60L * BLOCK)).isEqualTo(taken[0]);
  }

  @Test
  void whoForeseesADeleteIsToldToWaitWhileLayersGo() {
    chain(4);
    bed.varve.snapshots().delete(at("d@s2"));
    List<String> asked = new ArrayList<>();
    Varve worker =
        bed.again((verb, step) -> {
          if (verb.equals("layer-merge") && step.equals("commit")) {
            asked.add(step);
            assertThatThrownBy(() -> bed.varve.snapshots().preview(List.of(at("d@s3"))))
                .isInstanceOf(BusyException.class);
            assertThatThrownBy(() -> bed.varve.pools().compact(POOL, true))
                .isInstanceOf(BusyException.class);
          }
        });
    assertThat(worker.jobs().runAll(POOL)).allMatch(job -> job.state() == JobState.DONE);
    assertThat(asked).hasSize(1);
  }
}
