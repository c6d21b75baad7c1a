// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.file.HangGuard;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.PoolView;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.testkit.ScratchFileSystem;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// One pool is on a FUSE file system whose daemon is stopped, so that every access to it blocks.
class HungPoolIT {
  @TempDir Path root;

  @Test
  void otherPoolsKeepWorkingAndListsNameIt() throws IOException {
    try (ScratchFileSystem fuse = ScratchFileSystem.fuse(root);
        TestBed bed = new TestBed(root).withPool().withDisk("d", MIB)) {
      bed.varve.pools().create(PoolSpec.external("x", Files.createDirectories(root.resolve("x"))));
      bed.varve.disks().create("x", "f", DiskSpec.of(MIB));
      bed.varve.pools().create(PoolSpec.virtual("hung", fuse.root().resolve("hung")));
      bed.varve.disks().create("hung", "e", DiskSpec.of(MIB));
      List<String> warnings = new CopyOnWriteArrayList<>();
      Varve varve = Varve.open(bed.config.withProgress(TestBed.collecting(warnings)));
      varve.disks().show(at("e"));

      try (Closeable _ = fuse.hang()) {
        assertThat(
                CompletableFuture.runAsync(
                    () -> workBeside(varve), task -> Thread.ofPlatform().start(task)))
            .succeedsWithin(Duration.ofMinutes(2));
      }
      assertThat(warnings)
          .isNotEmpty()
          .allMatch(text -> text.contains("pool 'hung' does not respond"));
      bed.varve.snapshots().create(at("e"), "s", SnapshotKindChoice.AUTO);
    }
  }

  /// So a host that CephFS has evicted mounts it again, and calls on the old mount may never
  /// return.
  @Test
  void aNewMountIsUsedWhileACallOnTheOldOneIsStillBlocked() throws IOException {
    try (ScratchFileSystem fuse = ScratchFileSystem.fuse(root);
        TestBed bed = new TestBed(root)) {
      bed.varve.pools().create(PoolSpec.virtual("hung", fuse.root().resolve("hung")));

      try (Closeable _ = fuse.hang()) {
        assertThat(bed.varve.pools().list().getFirst().problem()).contains("does not respond");
        fuse.remount();
        assertThat(bed.varve.pools().list().getFirst().problem()).isNull();
        bed.varve.disks().create("hung", "e", DiskSpec.of(MIB));
      }
    }
  }

  @Test
  void guardedIoAlsoResumesOnANewMount() throws IOException {
    System.setProperty(HangGuard.TEST_DEADLINE, "600");
    try (ScratchFileSystem fuse = ScratchFileSystem.fuse(root);
        Closeable _ = fuse.hang()) {
      HangGuard guard = HangGuard.of(fuse.root());
      HangGuard.Body<Boolean> lookUp = () -> Files.exists(fuse.root().resolve("file"));
      assertThatThrownBy(() -> guard.call(HangGuard.Deadline.TRANSFER, lookUp))
          .hasMessageContaining("does not respond");
      assertThat(guard.isHung()).isTrue();

      fuse.remount();
      System.clearProperty(HangGuard.TEST_DEADLINE);
      assertThat(guard.call(HangGuard.Deadline.PROBE, lookUp)).isFalse();
    } finally {
      System.clearProperty(HangGuard.TEST_DEADLINE);
    }
  }

  private static void workBeside(Varve varve) {
    for (String disk : List.of("d", "f")) {
      varve.snapshots().create(at(disk), "s", SnapshotKindChoice.AUTO);
      varve.snapshots().revertAndDiscard(at(disk + "@s"));
      varve.snapshots().delete(at(disk + "@s"));
    }
    varve.disks().create(TestBed.POOL, "new", DiskSpec.of(MIB));
    varve.jobs().runAll(null);
    assertThat(varve.vms().list()).isEmpty();
    assertThat(varve.schedules().list()).isEmpty();
    assertThat(varve.disks().list(null))
        .extracting(DiskView::name)
        .containsExactly("d", "new", "f");
    assertThat(varve.pools().list())
        .filteredOn(pool -> pool.problem() != null)
        .extracting(PoolView::name)
        .containsExactly("hung");
    varve.close();
  }
}
