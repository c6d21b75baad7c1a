// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.image;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.image.Below;
import io.varve.image.GuestOffset;
import io.varve.image.WritableLayer.ZeroMode;
import io.varve.image.qcow2.InternalSnapshot;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Options;
import io.varve.image.qcow2.SnapshotRequest;
import io.varve.testkit.Effort;
import io.varve.testkit.GuestOp.ApplySnapshot;
import io.varve.testkit.GuestOp.DeleteSnapshot;
import io.varve.testkit.GuestOp.TakeSnapshot;
import io.varve.testkit.GuestOp.Write;
import io.varve.testkit.ReferenceDisk;
import io.varve.testkit.Stamp;
import io.varve.tests.image.CrashRun.Step;
import java.io.EOFException;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.SplittableRandom;
import java.util.UUID;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/// A state that comes from elsewhere is written into an image that has a disk and snapshots, and
/// cut at each flush: they stay what they are until there is one snapshot more.
@Tag("slow")
class ReceivedSnapshotCrashTest {
  private static final int TORN = 12;

  @TempDir Path folder;

  /// Layouts that differ in how indexes are written, and can count a few snapshots.
  static Stream<ImageShape> shapes() {
    return Effort.sample(
        Stream.of(
            new ImageShape(3, 14, 3, true),
            new ImageShape(3, 9, 4, false),
            new ImageShape(2, 12, 4, false)));
  }

  private void cut(ImageShape shape, Step... steps) throws IOException {
    int c = (int) shape.cluster();
    CrashScene scene =
        CrashScene.of(
            shape,
            shape.tinyDisk(),
            null,
            List.of(
                new Write(0, 6 * c, 1),
                new Write(20L * c, 2 * c, 2),
                new Write(shape.tinyDisk() - 700, 700, 3),
                new TakeSnapshot("before")));
    CrashRun run =
        new CrashRun(
            scene.image(),
            shape,
            scene.base(),
            scene.disk(),
            scene.snapshots(),
            Qcow2Options.readWrite(),
            List.of(steps),
            folder);
    assertThat(run.judgeAll(new SplittableRandom(7), TORN)).isPositive();
  }

  @ParameterizedTest
  @MethodSource("shapes")
  void theDiskStaysWhatItIs(ImageShape shape) throws IOException {
    int c = (int) shape.cluster();
    long size = shape.tinyDisk();
    cut(
        shape,
        Step.of(new Write(c, 2 * c, 10)),
        receive("whole", "before", size, false),
        Step.of(new Write(2L * c + 9, 700, 11)),
        receive("cut short", "before", size, true),
        receive("on it", "whole", size, false),
        Step.of(new DeleteSnapshot("whole")),
        Step.of(new ApplySnapshot("on it")),
        Step.of(new Write(c + 100, 200, 12)),
        Step.of(new DeleteSnapshot("before")),
        Step.of(new Write(0, c, 13)));
  }

  @ParameterizedTest
  @MethodSource("shapes")
  void itMayHaveAnotherSize(ImageShape shape) throws IOException {
    if (shape.version() == 2) {
      return;
    }
    cut(
        shape,
        receive("shorter", "before", 10 * shape.cluster() + 512, false),
        receive("longer", "shorter", shape.tinyDisk() + 100 * shape.cluster(), false),
        Step.of(new ApplySnapshot("longer")),
        Step.of(new DeleteSnapshot("shorter")),
        Step.of(new ApplySnapshot("before")));
  }

  /// @param fails after all was written
  private static Step receive(String name, String on, long size, boolean fails) {
    return new Step(
        "receive a Snapshot: " + name,
        true,
        under -> {
          Qcow2Layer layer = under.layer();
          ReferenceDisk disk = under.snapshots().get(on).copy();
          disk.resize(size);
          SnapshotRequest request =
              SnapshotRequest.ofDisk(name, Instant.EPOCH).withOrigin(new UUID(7, 8));
          InternalSnapshot base =
              layer.snapshots().list().stream()
                  .filter(each -> each.name().equals(on))
                  .findFirst()
                  .orElseThrow();
          try {
            layer
                .snapshots()
                .receive(
                    base,
                    size,
                    request,
                    () -> {
                      write(layer, disk);
                      if (fails) {
                        throw new EOFException("the stream ends early");
                      }
                    });
            under.snapshots().put(name, disk);
          } catch (EOFException _) {
            assertThat(fails).isTrue();
          }
          return true;
        });
  }

  private static void write(Qcow2Layer layer, ReferenceDisk disk) throws IOException {
    int cluster = layer.clusterSize();
    for (int i = 0; i < 4; i++) {
      long at = Math.min(layer.size() - 1024, i * 3L * cluster + 100L * i);
      int length = (int) Math.min(layer.size() - at, cluster + 300);
      layer.write(GuestOffset.of(at), Stamp.data(at, length, 50 + i), Below.NOTHING);
      disk.write(at, Stamp.data(at, length, 50 + i));
      layer.flush();
    }
    layer.zero(GuestOffset.of(cluster), cluster, ZeroMode.UNMAP, Below.NOTHING);
    disk.zero(cluster, cluster);
  }
}
