// SPDX-License-Identifier: Apache-2.0
package io.varve.ops;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.disk.DeletionReport;
import io.varve.api.disk.OpenDeletedFiles;
import io.varve.api.job.Job;
import io.varve.api.job.JobOperations;
import io.varve.api.job.JobRequest;
import io.varve.api.pool.CollectPool;
import io.varve.api.pool.Collected;
import io.varve.api.pool.HeldFiles;
import io.varve.api.pool.PoolDetails;
import io.varve.api.pool.PoolOperations;
import io.varve.api.pool.PoolRequest;
import io.varve.api.pool.SetPool;
import io.varve.api.pool.Switch;
import io.varve.api.schedule.RunUpkeep;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.api.schedule.UpkeepReport;
import io.varve.api.snapshot.DeleteSnapshots;
import io.varve.api.snapshot.SnapshotOperations;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.StoreReserve;
import io.varve.testkit.QemuTools;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Merges under a `qemu-io`, which Varve cannot ask to release deleted layers.
@Tag("interop")
class HeldSpaceIT {
  private static final long MIB = 1 << 20;
  private static final DiskAddress DISK = DiskAddress.disk("main", "web");

  @TempDir Path folder;
  private OpsBed bed;
  private Process writer;

  @BeforeEach
  void rewriteAndSnapshot() throws IOException {
    bed = new OpsBed(folder);
    bed.pool("main", "web");
    for (String name : List.of("a", "b", "c")) {
      bed.write("main/web", 0, 4 << 20);
      bed.varve().snapshots().create(DISK, name, SnapshotKindChoice.AUTO);
    }
  }

  @AfterEach
  void close() {
    stopWriter();
    bed.close();
  }

  private void startWriter(Path file) throws IOException {
    QemuTools.require();
    writer = new ProcessBuilder("qemu-io", "-f", "qcow2", file.toString()).start();
    assertThat(writer.getInputStream().read()).as("the prompt").isEqualTo('q');
  }

  private void stopWriter() {
    if (writer != null) {
      writer.destroyForcibly().onExit().join();
    }
  }

  private Path file() {
    return bed.varve().disks().show(DISK).file();
  }

  private DeletionReport delete(String name, boolean background) {
    return bed.call(
        SnapshotOperations.DELETE_SELECTION,
        new DeleteSnapshots(List.of("main/web@" + name), false, null, background));
  }

  private PoolDetails show() {
    return bed.call(PoolOperations.SHOW, new PoolRequest("main"));
  }

  private Job job(DeletionReport report) {
    return bed.call(JobOperations.SHOW, new JobRequest(report.jobs().getFirst().id().toString()));
  }

  @Test
  void spaceCountsAsFreedOnlyOnceItsFilesAreClosed() throws IOException {
    startWriter(file());
    DeletionReport first = delete("a", false);
    DeletionReport second = delete("b", false);

    for (DeletionReport each : List.of(first, second)) {
      assertThat(each.freedBytes()).isLessThan(MIB);
      assertThat(each.heldBytes())
          .isBetween(4 * MIB, 5 * MIB)
          .isEqualTo(each.deletions().getFirst().heldBytes())
          .isEqualTo(job(each).heldBytes());
    }
    String id = first.jobs().getFirst().id().toString();
    assertThat(bed.varve().jobs().show(id).freedBytes()).isLessThan(MIB);
    assertThat(second.openFiles()).containsExactly(new OpenDeletedFiles("main/web", 2));
    assertThat(show().heldOpen())
        .isEqualTo(
            new HeldFiles(first.heldBytes() + second.heldBytes(), true, List.of(writer.pid())));

    stopWriter();
    assertThat(show().heldOpen()).isEqualTo(new HeldFiles(0, true, List.of()));
    assertThat(job(first).heldBytes()).isZero();
    assertThat(job(first).freedBytes()).isBetween(4 * MIB, 5 * MIB);
  }

  @Test
  void upkeepAndCollectReportAllHeldSpaceOfThePool() throws IOException {
    startWriter(file());
    delete("a", true);
    UpkeepReport upkeep = bed.call(ScheduleOperations.UPKEEP, new RunUpkeep(null, false));
    assertThat(upkeep.freedBytes()).isBetween(-MIB, MIB);
    assertThat(upkeep.heldBytes()).isBetween(4 * MIB, 5 * MIB);

    delete("b", true);
    Collected collected = bed.call(PoolOperations.COLLECT, new CollectPool("main", false));
    assertThat(collected.freedBytes()).isBetween(-MIB, MIB);
    assertThat(collected.heldBytes()).isBetween(8 * MIB, 10 * MIB);
  }

  /// Like a process in a container, this one has the files open under other paths.
  @Test
  void aWriterThatIsNotFoundMakesTheFigureUnknown() throws IOException {
    Path other = Files.createDirectory(folder.resolve("other"));
    try (var layers = Files.newDirectoryStream(file().getParent())) {
      for (Path layer : layers) {
        Files.createLink(other.resolve(layer.getFileName()), layer);
      }
    }
    startWriter(other.resolve(file().getFileName()));

    assertThat(show().heldOpen().complete()).isFalse();
    assertThat(delete("a", false).heldBytes()).isNull();
  }

  @Test
  void autoRefreshIsOnUntilItIsTurnedOff() {
    assertThat(show().autoRefresh()).isTrue();
    bed.call(PoolOperations.SET, SetPool.of("main").autoRefresh(Switch.OFF).build());
    bed.varve().pools().setReserve("main", new StoreReserve(1, MIB));
    assertThat(show().autoRefresh()).isFalse();
  }
}
