// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.image;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.image.BackingReference;
import io.varve.image.Below;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Options;
import io.varve.image.qcow2.check.CheckProgress;
import io.varve.image.qcow2.check.CheckReport;
import io.varve.image.qcow2.check.Qcow2Check;
import io.varve.image.storage.Storage;
import io.varve.image.storage.internal.ForwardingStorage;
import io.varve.testkit.CrashStorage;
import io.varve.testkit.GuestOp;
import io.varve.testkit.GuestOps;
import io.varve.testkit.GuestReader;
import io.varve.testkit.ReferenceDisk;
import io.varve.testkit.SeededTest;
import io.varve.testkit.SparseBytes;
import io.varve.testkit.SparseStorage;
import io.varve.testkit.Stamp;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.random.RandomGenerator;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// An image and its external data file lose the power at the same moment, and each keeps another
/// part of what was not flushed. The image must never name data that its data file lost.
class DataFileCrashTest {
  private static final int SECTOR = 512;
  private static final int STEPS = 24;
  private static final int CRASHES = 150;

  /// A step: when it began and ended, and what the disk held then.
  private record Moment(GuestOp op, boolean durable, long begin, long end, ReferenceDisk after) {}

  private final List<Moment> moments = new ArrayList<>();

  @SeededTest(12)
  void bothFilesAreOfOneDisk(RandomGenerator random) throws IOException {
    boolean extended = random.nextInt(3) == 0;
    ImageShape shape = new ImageShape(3, extended ? 14 : random.nextInt(9, 14), 4, extended);
    long size = shape.tinyDisk();
    boolean raw = random.nextInt(3) == 0;
    ReferenceDisk base = raw || random.nextBoolean() ? null : base(size);
    GuestOps ops =
        new GuestOps(random, size, shape.cluster()).withResize(shape.cluster(), size * 5 / 4);
    cut(shape, raw, base, Stream.generate(ops::next).limit(STEPS).toList(), random);
  }

  @SeededTest(6)
  void nothingComesBackThatWasDiscarded(RandomGenerator random) throws IOException {
    int c = (int) ImageShape.DEFAULT.cluster();
    List<GuestOp> steps =
        List.of(
            new GuestOp.Write(0, 4 * c, 1),
            new GuestOp.Flush(),
            new GuestOp.Discard(0, 3L * c),
            new GuestOp.Flush(),
            new GuestOp.Write(c, c, 2),
            new GuestOp.Flush());
    cut(ImageShape.DEFAULT, random.nextBoolean(), null, steps, random);
  }

  private void cut(
      ImageShape shape,
      boolean raw,
      @Nullable ReferenceDisk base,
      List<GuestOp> steps,
      RandomGenerator random)
      throws IOException {
    long size = shape.tinyDisk();
    Below below = base == null ? Below.NOTHING : base.asBase();
    SparseBytes made = new SparseBytes();
    SparseBytes data = new SparseBytes();
    BackingReference backing = base == null ? null : new BackingReference("base.raw", "raw");
    Qcow2Create.create(
        SparseStorage.of(made),
        SparseStorage.of(data),
        shape.options(size).withDataFile("data", raw).withBacking(backing));

    CrashStorage image = new CrashStorage(made);
    CrashStorage beside = image.beside(data);
    ReferenceDisk disk = base == null ? new ReferenceDisk(size) : base.copy();
    // Else what was discarded stays in the data file, where the guest's next write goes.
    Qcow2Options how = with(beside).withPunchFreed(random.nextBoolean());
    LayerUnderTest layer = new LayerUnderTest(image, shape, below, disk, how);
    moments.clear();
    moments.add(new Moment(new GuestOp.Flush(), true, 0, 0, disk.copy()));
    for (GuestOp op : steps) {
      long begin = image.time();
      boolean taken = layer.apply(op);
      boolean durable = taken && (op instanceof GuestOp.Flush || op instanceof GuestOp.Reopen);
      moments.add(new Moment(op, durable, begin, image.time(), layer.disk().copy()));
    }
    layer.verify();
    layer.close();

    for (int i = 0; i < CRASHES; i++) {
      long time = random.nextLong(image.time() + 1);
      SparseBytes left = image.crashed(time, random);
      SparseBytes leftBeside = beside.crashed(time, random);
      try {
        judge(left, leftBeside, below, raw, candidates(time));
      } catch (IOException | AssertionError e) {
        throw new AssertionError(describe(shape, raw, time) + e.getMessage(), e);
      }
    }
  }

  private static ReferenceDisk base(long size) {
    ReferenceDisk base = new ReferenceDisk(size);
    base.write(0, Stamp.data(0, (int) size * 2 / 3, 5_000));
    return base;
  }

  private static Qcow2Options with(Storage data) {
    return Qcow2Options.readWrite().withDataFile((_, _) -> ForwardingStorage.handleOn(data));
  }

  /// What the disk may be: every state from the last durable one to the step under way.
  private List<ReferenceDisk> candidates(long time) {
    List<ReferenceDisk> states = new ArrayList<>();
    for (Moment moment : moments) {
      if (moment.begin > 0 && moment.begin >= time) {
        break;
      }
      if (moment.durable && moment.end <= time) {
        states.clear();
      }
      states.add(moment.after);
    }
    return states;
  }

  private static void judge(
      SparseBytes image, SparseBytes data, Below below, boolean raw, List<ReferenceDisk> states)
      throws IOException {
    CheckReport report = Qcow2Check.check(SparseStorage.of(image.fork()), CheckProgress.NONE);
    assertThat(report.sound()).as("%s", report).isTrue();
    Storage file = SparseStorage.of(data);
    try (Qcow2Layer layer = Qcow2Layer.open(SparseStorage.of(image), with(file))) {
      List<ReferenceDisk> alike =
          states.stream().filter(state -> state.size() == layer.size()).toList();
      assertThat(alike).as("states of %d bytes", layer.size()).isNotEmpty();
      AfterCrash.assertSectors(layer, below, states);
      if (raw) {
        long size = Math.min(layer.size(), states.getFirst().size());
        assertReadsAlone(file, size, GuestReader.of(layer, below), states.getFirst());
      }
      AfterCrash.assertWritable(layer, below);
    }
  }

  /// The data file alone is the disk. It may hold a write that was not flushed and that the index
  /// does not name yet, but never old data where the guest finds zeros.
  private static void assertReadsAlone(
      Storage file, long size, GuestReader disk, ReferenceDisk before) throws IOException {
    for (long at = 0; at < Math.min(file.size(), size); at += SECTOR) {
      ByteBuffer alone = ByteBuffer.allocate(SECTOR);
      file.read(at, alone);
      if (!Arrays.equals(alone.array(), disk.bytes(at, SECTOR))) {
        assertThat(alone.array())
            .as("the sector at 0x%x of the data file alone", at)
            .isNotEqualTo(before.bytes(at, SECTOR));
      }
    }
  }

  private String describe(ImageShape shape, boolean raw, long time) {
    StringBuilder text = new StringBuilder(shape + (raw ? ", raw" : "") + ", at " + time + "\n");
    for (Moment moment : moments) {
      text.append("%d .. %d %s%n".formatted(moment.begin, moment.end, moment.op));
    }
    return text.toString();
  }
}
