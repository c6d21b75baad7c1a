// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.POOL;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.pool.TestPools;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.DoctorReport;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.RescanSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.image.storage.LockMode;
import io.varve.testkit.ScratchFileSystem;
import java.io.IOException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Work folders apart from lost locks, which [StaleWriterTest] covers.
class WorkFolderTest {
  private static final UUID ONE = new UUID(1, 1);
  private static final UUID OTHER = new UUID(2, 4);

  @TempDir Path root;

  @BeforeEach
  void makePoolPresent() throws IOException {
    Files.createDirectory(TestPools.poolDir(root).folder());
  }

  private static List<String> workFolders(Path pool) {
    return TestBed.files(pool.resolve("work")).stream()
        .map(folder -> folder.getFileName().toString())
        .toList();
  }

  private void leave(String... folders) throws IOException {
    for (String name : folders) {
      Files.writeString(Files.createDirectories(root.resolve("work/" + name)).resolve("1"), "x");
    }
  }

  @Test
  void aLockRemovesTheFoldersOfTheLocksThatItExcludes() throws IOException {
    PoolDirectory poolDir = TestPools.poolDir(root);
    PoolLocks locks = TestPools.locks(root);
    String other = "family-" + OTHER + ".a";
    String job = "job-" + ONE + ".a";
    leave("pool.a", "family-" + ONE + ".a", "family-" + ONE + ".b", other, job);

    locks.shared(poolDir, ONE).close();
    assertThat(workFolders(root)).containsExactly(other, job, "reserve");
    locks.wholePool(poolDir).close();
    assertThat(workFolders(root)).containsExactly(job, "reserve");
    locks.tidyWorkFolders(poolDir);
    assertThat(workFolders(root)).containsExactly("reserve");
  }

  @Test
  void linksInAWorkFolderAreNotFollowed() throws IOException {
    Path outside = Files.createDirectory(root.resolve("outside"));
    Path kept = Files.writeString(outside.resolve("kept"), "x");
    leave("pool.a");
    Files.createSymbolicLink(root.resolve("work/pool.a/link"), outside);
    Files.createSymbolicLink(root.resolve("work/pool.b"), outside);

    TestPools.locks(root).wholePool(TestPools.poolDir(root)).close();

    assertThat(workFolders(root)).containsExactly("reserve");
    assertThat(kept).exists();
  }

  @Test
  void aFolderThatAnOpenDeletedFileKeepsLosesItsName() throws IOException {
    leave("pool.a");
    Files.writeString(root.resolve("work/pool.a/.nfs00000001"), "x");
    TestPools.locks(root).wholePool(TestPools.poolDir(root)).close();
    assertThat(workFolders(root)).containsExactly("reserve", "revoked.pool.a");

    Files.delete(root.resolve("work/revoked.pool.a/.nfs00000001"));
    TestPools.locks(root).shared(TestPools.poolDir(root), ONE).close();
    assertThat(workFolders(root)).containsExactly("reserve");
  }

  @Test
  void aProcessThatLostItsLockLeavesTheFolderOfItsSuccessor() throws IOException {
    PoolDirectory poolDir = TestPools.poolDir(root);
    leave("log/log.successor");
    assertThatThrownBy(() -> TestPools.locks(root).fenceLog(poolDir, () -> false))
        .isInstanceOfSatisfying(
            StoreException.class, e -> assertThat(e.code()).isEqualTo(ProblemCode.LOCK_LOST));
    assertThat(root.resolve("work/log/log.successor/1")).exists();
  }

  @Test
  void aStaleRewriteOfTheLogFails() throws IOException {
    PoolDirectory poolDir = TestPools.poolDir(root);
    Path log = Files.writeString(root.resolve("log"), "acknowledged");
    try (Fence stale = TestPools.locks(root).fenceLog(poolDir, () -> true)) {
      stale.createStaged(log, LockMode.NONE).close();
      TestPools.locks(root).fenceLog(poolDir, () -> true).close();
      assertThatThrownBy(() -> stale.publish(log)).hasMessageContaining("has lost its lock");
    }
    assertThat(log).hasContent("acknowledged");
  }

  @Test
  @Tag("slow")
  void aDeleteFreesSpaceWhenNoFolderCanBeCreated() throws IOException {
    try (ScratchFileSystem xfs = ScratchFileSystem.xfs(Files.createDirectory(root.resolve("xfs")));
        TestBed bed = new TestBed(root)) {
      Path pool = xfs.root().resolve("pool");
      bed.varve.pools().create(PoolSpec.virtual(POOL, pool));
      bed.withDisk("a", 8 * MIB).write("a", 0, 1, 8 * MIB);
      Path folders = Files.createDirectory(xfs.root().resolve("folders"));
      xfs.fill();
      assertThatThrownBy(
              () -> {
                for (int i = 0; i < 100_000; i++) {
                  Files.createDirectory(folders.resolve("f" + i));
                }
              })
          .isInstanceOf(FileSystemException.class);

      assertThat(bed.varve.disks().delete(at("a"), true).freedBytes()).isGreaterThan(8L * MIB);

      assertThat(pool.resolve("layers")).isEmptyDirectory();
      assertThat(workFolders(pool)).containsExactly("reserve");
    }
  }

  @Test
  void recoveryDeletesTheOverlayThatAnEarlierReleaseWasWriting() throws IOException {
    try (TestBed bed = new TestBed(root).withPool().withDisk("a", MIB)) {
      List<Path> before = bed.layerFiles();
      bed.diesBefore("freeze", v -> v.snapshots().create(at("a"), "s", SnapshotKindChoice.AUTO));
      Path overlay = bed.layerFiles().stream().filter(f -> !before.contains(f)).findAny().get();
      Files.move(overlay, overlay.resolveSibling(overlay.getFileName() + ".new"));
      Files.delete(bed.folder.resolve("work/reserve"));
      Files.delete(bed.folder.resolve("work"));

      bed.varve.disks().finish(at("a"));

      assertThat(bed.layerFiles()).isEqualTo(before);
    }
  }

  /// Leaves a merged layer with its old name and its new one.
  private TestBed mergedWithTwoNames() throws IOException {
    TestBed bed = new TestBed(root).withPool();
    bed.varve.disks().create(POOL, "a", DiskSpec.of(MIB));
    bed.write("a", 0, 1, 8 * BLOCK);
    Path lower = bed.varve.snapshots().create(at("a"), "s", SnapshotKindChoice.AUTO).file();
    bed.write("a", 0, 2, BLOCK);
    bed.varve.snapshots().delete(at("a@s"));
    Path top = bed.varve.disks().show(at("a")).file();
    assertThat(bed.diesBefore("unlink", v -> v.jobs().runAll(null))).isTrue();
    Files.createLink(lower, top);
    return bed;
  }

  private static void assertMerged(TestBed bed) {
    assertThat(bed.layerFiles()).hasSize(1);
    assertThat(bed.read("a", 0)).isEqualTo(2);
    assertThat(bed.read("a", BLOCK)).isEqualTo(1);
  }

  @Test
  void aRescanWithoutAJournalRemovesTheSecondNameOfAMergedLayer() throws IOException {
    try (TestBed bed = mergedWithTwoNames()) {
      bed.changeRows(
          tx -> tx.intents(tx.pools().getFirst().id()).forEach(row -> tx.deleteIntent(row.id())));
      assertThat(bed.varve.pools().rescan(POOL, RescanSpec.REFUSE).findings()).isEmpty();
      assertMerged(bed);
    }
  }

  @Test
  void doctorRemovesASecondName() throws IOException {
    try (TestBed bed = mergedWithTwoNames()) {
      bed.varve.disks().finish(at("a"));
      assertMerged(bed);
      Files.createLink(bed.folder.resolve("layers/second.qcow2"), bed.layerFiles().getFirst());

      DoctorReport report = bed.varve.upkeep().doctor(POOL, new DoctorSpec(true, false));

      assertThat(report.ailments()).singleElement().matches(DoctorReport.Ailment::mended);
      assertMerged(bed);
    }
  }
}
