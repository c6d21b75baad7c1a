// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.image;

import static io.varve.tests.image.KilledImage.DISK;
import static io.varve.tests.image.KilledImage.logging;
import static io.varve.tests.image.KilledImage.logsIn;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.image.Below;
import io.varve.image.GuestOffset;
import io.varve.image.Preallocation;
import io.varve.image.qcow2.InternalSnapshot;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Options;
import io.varve.image.qcow2.RedoLogs;
import io.varve.image.qcow2.check.CheckProgress;
import io.varve.image.qcow2.check.CheckReport;
import io.varve.image.qcow2.check.Qcow2Check;
import io.varve.image.storage.Storage;
import io.varve.image.storage.internal.ForwardingStorage;
import io.varve.testkit.Fault;
import io.varve.testkit.FaultyStorage;
import io.varve.testkit.GuestOp;
import io.varve.testkit.GuestOp.Discard;
import io.varve.testkit.GuestOp.Flush;
import io.varve.testkit.GuestOp.TakeSnapshot;
import io.varve.testkit.GuestOp.Write;
import io.varve.testkit.GuestOp.Zero;
import io.varve.testkit.GuestOps;
import io.varve.testkit.GuestReader;
import io.varve.testkit.MemoryFolder;
import io.varve.testkit.QemuTools;
import io.varve.testkit.ReferenceDisk;
import io.varve.testkit.SeededTest;
import io.varve.testkit.SparseStorage;
import io.varve.testkit.Stamp;
import io.varve.tests.image.CrashRun.State;
import io.varve.tests.image.CrashRun.Step;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.random.RandomGenerator;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/// A layer with a redo log is killed before each change of its file, and again during the replay.
/// Every write that has returned, and everything that a read has seen, must be there afterwards.
@Tag("slow")
class RedoCrashTest {
  private static final int ROOMY = 1024;
  private static final int TINY = 16;

  @TempDir(factory = MemoryFolder.class)
  Path folder;

  private Path live;
  private Path later;

  /// @param from the last state that was acknowledged
  private record Kill(KilledImage image, int from) {}

  @BeforeEach
  void directories() throws IOException {
    live = Files.createDirectory(folder.resolve("live"));
    later = Files.createDirectory(folder.resolve("later"));
  }

  /// Small tables and refcount blocks; subclusters; version 2, which has no log.
  static Stream<ImageShape> shapes() {
    return Stream.of(
        new ImageShape(3, 9, 6, false),
        new ImageShape(3, 15, 4, true),
        new ImageShape(2, 12, 4, false));
  }

  private static CrashScene overlay(ImageShape shape, GuestOp... before) throws IOException {
    ReferenceDisk base = new ReferenceDisk(shape.tinyDisk());
    base.write(0, Stamp.data(0, (int) base.size() / 2, 1_000));
    return CrashScene.of(shape, base.size(), base, List.of(before));
  }

  /// Copies from the base, allocates tables, frees clusters and reuses them.
  private static List<Step> guest(ImageShape shape) {
    int c = (int) shape.cluster();
    return Step.of(
        List.of(
            new Write(2L * c + 10, 300, 10),
            new Write(5L * c, 3 * c, 11),
            new Write(shape.tinyDisk() - 1000, 1000, 12),
            new Zero(6L * c, c, true),
            new Flush(),
            new Discard(5L * c, c),
            new Zero(7L * c, c, false),
            new Write(5L * c + 100, 200, 13),
            new Write(7L * c + 300, 100, 14),
            new Flush(),
            new Write(20L * c, 2 * c, 15),
            new Discard(20L * c, c),
            new Write(2L * c + c / 2, c, 16)));
  }

  @ParameterizedTest
  @MethodSource("shapes")
  void writesZerosAndDiscardsSurvive(ImageShape shape) throws IOException {
    killEverywhere(overlay(shape), ROOMY, guest(shape));
  }

  @ParameterizedTest
  @MethodSource("shapes")
  void clustersThatASnapshotSharesKeepTheirCounts(ImageShape shape) throws IOException {
    Write data = new Write(0, 8 * (int) shape.cluster(), 1);
    killEverywhere(overlay(shape, data, new TakeSnapshot("s")), ROOMY, guest(shape));
  }

  /// One request has more records than the ring, and replaces clusters whose records are in it.
  @Test
  void aFullLogCommitsInstead() throws IOException {
    ImageShape shape = new ImageShape(3, 9, 6, false);
    List<GuestOp> ops = new ArrayList<>();
    for (int round = 0; round < 2; round++) {
      ops.add(new Write(30 * 512, 1024, 20 + round));
      ops.add(new Discard(0, 40 * 512));
      for (int i = 0; i < 14; i++) {
        ops.add(new Write(i * 1024L, 512, 30 + 20 * round + i));
      }
    }
    killEverywhere(overlay(shape), TINY, Step.of(ops));
  }

  /// A block counts 64 clusters here, and the table outgrows its cluster at 2 MiB.
  @Test
  void newRefcountBlocksAvoidTheLoggedClusters() throws IOException {
    ImageShape shape = new ImageShape(3, 9, 6, false);
    CrashScene scene = CrashScene.of(shape, 2 << 20, null, List.of(new Write(0, 1_940_000, 1)));
    assertThat(scene.image().size()).isLessThan(2 << 20);
    List<GuestOp> ops = List.of(new Write(1_950_208, 51_200, 2), new Write(2_010_112, 81_920, 3));
    killEverywhere(scene, ROOMY, Step.of(ops));
  }

  @Test
  void changesWithoutARecordAreCommitted() throws IOException {
    ImageShape shape = new ImageShape(3, 12, 4, false);
    Step compress =
        new Step(
            "compress",
            true,
            it -> {
              try (var encoder = it.layer().newEncoder()) {
                ByteBuffer zeros = ByteBuffer.allocateDirect(4096).put(0, (byte) 1);
                ByteBuffer packed = ByteBuffer.allocateDirect(4096);
                encoder.encode(zeros.duplicate(), packed);
                it.layer().writeCompressed(GuestOffset.of(16384), packed.flip());
                it.disk().write(16384, zeros);
              }
              return true;
            });
    Step preallocate =
        new Step(
            "preallocate",
            true,
            it -> {
              it.layer().preallocate(Preallocation.METADATA);
              return true;
            });
    killEverywhere(
        CrashScene.of(shape, 64 << 10, null, List.of()),
        ROOMY,
        List.of(
            Step.of(new Write(0, 9000, 1)),
            compress,
            Step.of(new Write(16400, 9, 2)),
            preallocate));
  }

  @SeededTest(4)
  void randomHistories(RandomGenerator random) throws IOException {
    ImageShape shape = ImageShape.random(random);
    GuestOps ops =
        new GuestOps(random, shape.tinyDisk(), shape.cluster())
            .withSnapshots()
            .withResize(shape.cluster(), shape.tinyDisk() * 5 / 4);
    GuestOp[] before = Stream.generate(ops::next).limit(20).toArray(GuestOp[]::new);
    List<Step> steps = Step.of(Stream.generate(ops::next).limit(20).toList());
    killEverywhere(overlay(shape, before), random.nextBoolean() ? TINY : ROOMY, steps);
  }

  /// The power fails at any moment, also during a replay: the log is gone, flushed data is not.
  @ParameterizedTest
  @MethodSource("shapes")
  void aPowerFailureLosesNothingThatWasFlushed(ImageShape shape) throws IOException {
    Step kill =
        new Step(
            "kill",
            true,
            it -> {
              it.killAndReopen();
              return true;
            });
    List<Step> steps = new ArrayList<>(guest(shape));
    // Copies from the base into a subcluster: no new count forces a barrier before its reference.
    steps.add(Step.of(new Flush()));
    steps.add(Step.of(new Write(2 * shape.cluster() + shape.cluster() / 4, 100, 17)));
    steps.add(kill);
    steps.add(4, kill);
    CrashScene scene = overlay(shape);
    Qcow2Options how = logging(logsIn(live, ROOMY));
    CrashRun run =
        new CrashRun(
            scene.image(),
            shape,
            scene.base(),
            scene.disk(),
            scene.snapshots(),
            how,
            steps,
            folder);
    RedoLogs rebooted = new RedoLogs(later, "host", "next boot", ROOMY);

    assertThat(run.judgeAll(new SplittableRandom(3), 4, logging(rebooted))).isPositive();
  }

  /// Each call of the storage fails in turn, for good. What can be read afterwards survives a kill,
  /// unless the loss is reported.
  @ParameterizedTest
  @MethodSource("shapes")
  void whatAFailedWriteHasShownSurvives(ImageShape shape) throws IOException {
    CrashScene scene = overlay(shape);
    for (Fault fault : List.of(Fault.NO_SPACE, Fault.IO_ERROR)) {
      int call = 0;
      while (failThenKill(scene, fault, call)) {
        call++;
      }
      assertThat(call).isGreaterThan(5);
    }
  }

  private boolean failThenKill(CrashScene scene, Fault fault, int call) throws IOException {
    SparseStorage file = new KilledImage(scene.image(), Map.of()).restore(live);
    FaultyStorage faulty = new FaultyStorage(ForwardingStorage.handleOn(file));
    KillableStorage handle = new KillableStorage(faulty);
    Qcow2Layer layer = Qcow2Layer.open(handle, logging(logsIn(live, ROOMY)));
    int length = (int) Math.min(70 * scene.shape().cluster(), layer.size() / 2);
    faulty.failCall(call, fault, true);
    try {
      layer.write(GuestOffset.of(length / 2), Stamp.data(length / 2, 600, 5), scene.base());
      layer.write(GuestOffset.of(100), Stamp.data(100, length, 6), scene.base());
      layer.flush();
    } catch (IOException _) {
      assertThat(faulty.struck()).isTrue();
    }
    boolean struck = faulty.struck();
    faulty.heal();
    byte[] seen;
    try {
      seen = GuestReader.of(layer, scene.base()).bytes(0, 100 + length);
    } catch (IOException e) {
      assertThat(e).hasMessageContaining("could not be committed");
      return true;
    }
    RedoLogs logs = logsIn(later, ROOMY);
    SparseStorage killed = KilledImage.capture(file, live).restore(later);
    try (Qcow2Layer next = Qcow2Layer.open(killed, logging(logs))) {
      if (!logs.hasLostWrites(DISK)) {
        assertThat(GuestReader.of(next, scene.base()).bytes(0, seen.length))
            .as("%s at call %d", fault, call)
            .isEqualTo(seen);
      } else {
        assertThat(fault).isEqualTo(Fault.IO_ERROR);
      }
    }
    return struck;
  }

  /// A write that spans two L2 tables becomes visible in two parts.
  @Test
  void whatAnUnfinishedWriteHasShownSurvives() throws IOException {
    CrashScene scene = overlay(new ImageShape(3, 9, 4, false));
    SparseStorage file = SparseStorage.of(scene.image());
    long at = 63 * 512;
    List<Qcow2Layer> open = new ArrayList<>();
    List<KilledImage> kills = new ArrayList<>();
    Storage watched =
        new KillableStorage(file) {
          @Override
          void beforeChange() throws IOException {
            if (!open.isEmpty() && kills.isEmpty() && isNew(open.getFirst(), scene.base(), at)) {
              kills.add(KilledImage.capture(file, live));
            }
          }
        };
    try (Qcow2Layer layer = Qcow2Layer.open(watched, logging(logsIn(live, ROOMY)))) {
      open.add(layer);
      layer.write(GuestOffset.of(at), Stamp.data(at, 1024, 8), scene.base());
      open.clear();
    }

    Qcow2Options options = logging(logsIn(later, ROOMY));
    try (Qcow2Layer next = Qcow2Layer.open(kills.getFirst().restore(later), options)) {
      assertThat(isNew(next, scene.base(), at)).isTrue();
      assertThat(isNew(next, scene.base(), at + 512)).isFalse();
    }
  }

  private static boolean isNew(Qcow2Layer layer, Below base, long at) throws IOException {
    return Stamp.data(at, 512, 8)
        .equals(ByteBuffer.wrap(GuestReader.of(layer, base).bytes(at, 512)));
  }

  private void killEverywhere(CrashScene scene, int capacity, List<Step> steps) throws IOException {
    SparseStorage file = SparseStorage.of(scene.image().fork());
    List<State> states = new CopyOnWriteArrayList<>();
    List<Kill> kills = new CopyOnWriteArrayList<>();
    KillableStorage watched =
        new KillableStorage(file) {
          @Override
          void beforeChange() throws IOException {
            int from = Math.max(0, states.size() - 1);
            KilledImage image = KilledImage.capture(file, live);
            // A flush in the background may see the next step end.
            if (states.size() <= from + 1) {
              kills.add(new Kill(image, from));
            }
          }
        };
    Qcow2Options options = logging(logsIn(live, capacity));
    LayerUnderTest layer =
        new LayerUnderTest(watched, scene.shape(), scene.base(), scene.disk().copy(), options);
    layer.snapshots().putAll(scene.snapshots());
    states.add(State.of(layer));
    for (Step step : steps) {
      step.action().on(layer);
      states.add(State.of(layer));
      synchronized (watched) {
        watched.beforeChange();
      }
    }
    layer.close();
    assertThat(live).isEmptyDirectory();

    for (int i = 0; i < kills.size(); i++) {
      Kill kill = kills.get(i);
      List<State> allowed = states.subList(kill.from, Math.min(states.size(), kill.from + 2));
      try {
        List<KilledImage> second = recover(kill.image, scene, allowed, i % 16 == 15);
        for (int j = i % 4; i % 3 == 0 && j < second.size(); j += 4) {
          recover(second.get(j), scene, allowed, false);
        }
      } catch (IOException | RuntimeException | AssertionError e) {
        List<String> names = steps.stream().limit(kill.from + 1).map(Step::name).toList();
        throw new AssertionError("%s: kill %d in %s".formatted(scene.shape(), i, names), e);
      }
    }
  }

  /// Reads the image, then replays it. Returns what a kill during the replay would leave.
  private List<KilledImage> recover(
      KilledImage killed, CrashScene scene, List<State> allowed, boolean askQemu)
      throws IOException {
    SparseStorage file = killed.restore(later);
    RedoLogs logs = logsIn(later, ROOMY);
    Storage readOnly = new SparseStorage("reader", killed.bytes(), true);
    byte[] seen;
    try (Qcow2Layer reader =
        Qcow2Layer.open(readOnly, Qcow2Options.readOnly().withRedoLogs(logs))) {
      AfterCrash.assertSectors(reader, scene.base(), allowed.stream().map(State::disk).toList());
      seen = GuestReader.of(reader, scene.base()).bytes(0, (int) reader.size());
    }

    List<KilledImage> second = new ArrayList<>();
    logs.replay(
        new KillableStorage(file) {
          @Override
          void beforeChange() throws IOException {
            second.add(KilledImage.capture(file, later));
          }
        });
    assertThat(logs.hasLostWrites(DISK)).as("lost writes").isFalse();
    assertThat(later).isEmptyDirectory();

    try (Qcow2Layer layer =
        Qcow2Layer.open(ForwardingStorage.handleOn(file), Qcow2Options.readWrite())) {
      byte[] replayed = GuestReader.of(layer, scene.base()).bytes(0, (int) layer.size());
      assertThat(Arrays.mismatch(seen, replayed))
          .as("first byte that the reader saw wrong")
          .isEqualTo(-1);
      List<String> names = layer.snapshots().list().stream().map(InternalSnapshot::name).toList();
      State state =
          allowed.getFirst().snapshots().size() == names.size()
              ? allowed.getFirst()
              : allowed.getLast();
      AfterCrash.assertSnapshots(layer, scene.base(), state.snapshots());
    }
    // Version 2 has no dirty bit, and needs a repair after an interrupted snapshot operation.
    if (scene.shape().version() == 3) {
      CheckReport report = Qcow2Check.check(file, CheckProgress.NONE);
      assertThat(report.sound()).as("%s", report).isTrue();
      // Refcounts beyond the end of the file become leaks when it grows.
      file.truncate(file.size() + 64 * scene.shape().cluster());
      assertThat(Qcow2Check.check(file, CheckProgress.NONE).leaks()).as("leaks").isZero();
      if (askQemu && QemuTools.installed().isPresent()) {
        file.content().save(folder.resolve("replayed.qcow2"));
        QemuTools.require().checkAlone(folder.resolve("replayed.qcow2")).assertClean();
      }
    }
    return second;
  }
}
