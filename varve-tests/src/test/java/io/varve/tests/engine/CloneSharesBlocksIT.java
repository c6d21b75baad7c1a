// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.engine;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.DiskAddress;
import io.varve.engine.DiskSession;
import io.varve.engine.EngineConfig;
import io.varve.engine.Varve;
import io.varve.engine.internal.store.metadata.MemoryCatalog;
import io.varve.engine.model.CloneOutcome;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.testkit.ScratchFileSystem;
import io.varve.testkit.Stamp;
import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// On XFS, a full clone of a chain reflinks the clusters of each layer.
@Tag("interop")
class CloneSharesBlocksIT {
  private static final int MIB = 1 << 20;
  private static final int DATA_MIB = 160;
  private static final long SIZE = (DATA_MIB + 8L) * MIB + 512;
  private static final DiskAddress DISK = DiskAddress.disk("p", "d");

  @TempDir Path folder;

  /// The file system is too small for a copy.
  @ParameterizedTest
  @ValueSource(strings = {"on", "off"})
  void aFullCloneIsIdenticalAndIndependent(String subclusters) throws IOException {
    Path home = Files.createDirectories(folder.resolve("home"));
    try (ScratchFileSystem xfs = ScratchFileSystem.xfs(folder);
        Varve varve = Varve.open(EngineConfig.of(home, new MemoryCatalog()))) {
      varve.pools().create(PoolSpec.virtual("p", xfs.root().resolve("pool")));
      varve.pools().create(PoolSpec.virtual("other", folder.resolve("other")));
      varve.disks().create("p", "d", DiskSpec.of(SIZE).withExtendedL2(subclusters.equals("on")));
      writeLayers(varve);
      String expected = folder.resolve("expected.raw").toString();
      run("qemu-img", "convert", "-O", "raw", varve.disks().path(DISK).toString(), expected);

      CloneOutcome near = varve.clones().full(DISK, "near", null);
      CloneOutcome far = varve.clones().full(DISK, "far", "other");

      assertThat(near.sharedBytes()).isGreaterThan((DATA_MIB - 16L) * MIB);
      assertThat(near.copiedBytes()).isLessThan(8L * MIB);
      assertThat(far.sharedBytes()).isZero();
      try (DiskSession session = varve.data().open(DISK, true)) {
        session.write(0, Stamp.data(0, MIB, 9));
      }
      varve.snapshots().delete(DISK.at("s0"));
      varve.jobs().runAll("p");
      for (CloneOutcome clone : List.of(near, far)) {
        assertThat(clone.disk().depth()).isOne();
        run("qemu-img", "check", clone.disk().file().toString());
        run("qemu-img", "compare", clone.disk().file().toString(), expected);
      }
    }
  }

  @Test
  void aBaseWithSmallerClustersIsSharedToo() throws IOException {
    Path home = Files.createDirectories(folder.resolve("home"));
    try (ScratchFileSystem xfs = ScratchFileSystem.xfs(folder);
        Varve varve = Varve.open(EngineConfig.of(home, new MemoryCatalog()))) {
      varve.pools().create(PoolSpec.virtual("p", xfs.root().resolve("pool")));
      varve.disks().create("p", "d", DiskSpec.of(200L << 30).withExtendedL2(false));
      try (DiskSession session = varve.data().open(DISK, true)) {
        session.write(0, Stamp.data(0, 8 * MIB, 1));
      }
      varve.snapshots().create(DISK, "s", SnapshotKindChoice.STORAGE);

      CloneOutcome clone = varve.clones().full(DISK, "c", null);

      assertThat(clone.sharedBytes()).isGreaterThan(7L * MIB);
      run(
          "qemu-img",
          "compare",
          clone.disk().file().toString(),
          varve.disks().path(DISK).toString());
    }
  }

  /// A full base, and above it whole and partial clusters of data, zeros and compressed data.
  private static void writeLayers(Varve varve) throws IOException {
    try (DiskSession session = varve.data().open(DISK, true)) {
      for (long at = 0; at < (long) DATA_MIB * MIB; at += MIB) {
        session.write(at, Stamp.data(at, MIB, 1));
      }
    }
    Random random = new Random(1);
    for (int layer = 0; layer < 2; layer++) {
      varve.snapshots().create(DISK, "s" + layer, SnapshotKindChoice.STORAGE);
      try (DiskSession session = varve.data().open(DISK, true)) {
        for (int i = 0; i < 12; i++) {
          long at = random.nextLong(SIZE / 512 - 1024) * 512;
          session.write(at, Stamp.data(at, 512 << random.nextInt(10), 2 + layer));
        }
        session.write(SIZE - 512, Stamp.data(SIZE - 512, 512, 2 + layer));
      }
    }
    varve.snapshots().create(DISK, "s2", SnapshotKindChoice.STORAGE);
    String file = varve.disks().path(DISK).toString();
    run("qemu-io", "-c", "write -z 8M 1M", "-c", "write -z 10244k 8k", file);
    run("qemu-io", "-c", "write -c -P 7 16M 1M", file);
  }

  private static void run(String... command) throws IOException {
    ToolRun.of(List.of(command)).ok();
  }
}
