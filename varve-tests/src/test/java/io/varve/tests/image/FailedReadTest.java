// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.image;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.image.Below;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Options;
import io.varve.image.qcow2.check.CheckProgress;
import io.varve.image.qcow2.check.CheckReport;
import io.varve.image.qcow2.check.Qcow2Check;
import io.varve.image.storage.Storage;
import io.varve.image.storage.internal.ForwardingStorage;
import io.varve.testkit.SparseBytes;
import io.varve.testkit.SparseStorage;
import io.varve.tests.image.LayerFaultTest.Operation;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/// One read of a layer fails in the middle of an operation, each in turn, and the layer goes on: no
/// cluster is counted that nothing refers to, and what showed before or should show now is there.
class FailedReadTest {
  /// A disk whose read with this number fails.
  private static final class Unreadable extends ForwardingStorage {
    private long left = Long.MAX_VALUE;

    Unreadable(Storage inner) {
      super(inner);
    }

    @Override
    public void read(long position, ByteBuffer dst) throws IOException {
      if (--left == 0) {
        throw new IOException("failed on purpose: read at " + position);
      }
      super.read(position, dst);
    }
  }

  @ParameterizedTest
  @MethodSource("io.varve.tests.image.LayerFaultTest#operations")
  void leaksNothing(Operation operation) throws IOException {
    CrashScene scene = LayerFaultTest.scene(operation.shape());
    for (int n = 1; ; n++) {
      SparseBytes bytes = scene.image().fork();
      Unreadable disk = new Unreadable(SparseStorage.of(bytes));
      // Without room in memory each look at the index is a read.
      Qcow2Options options = Qcow2Options.readWrite().withCacheBytes(0);
      try (Qcow2Layer layer = Qcow2Layer.open(disk, options)) {
        disk.left = n;
        try {
          operation.work().on(layer);
        } catch (IOException _) {
          // What counts is what it leaves.
        }
        if (disk.left > 0) {
          return;
        }
        layer.flush();
        AfterCrash.assertSectors(
            layer, Below.NOTHING, List.of(scene.disk(), LayerFaultTest.outcome(scene, operation)));
      }
      CheckReport report = Qcow2Check.check(SparseStorage.of(bytes), CheckProgress.NONE);
      assertThat(report.sound() && report.leaks() == 0)
          .as("%s, read %d: %s", operation, n, report)
          .isTrue();
    }
  }
}
