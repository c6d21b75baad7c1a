// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.DoctorReport;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.JobState;
import io.varve.engine.model.JobView;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.image.Below;
import io.varve.image.GuestOffset;
import io.varve.image.LayerFormat;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Options;
import io.varve.image.qcow2.RedoLogs;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.Storage;
import io.varve.image.storage.internal.ForwardingStorage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Operations that find a disk as a killed server has left it keep its unflushed writes, and leave
/// no leaked clusters.
class PendingWritesTest {
  @TempDir Path root;

  private TestBed bed;

  @BeforeEach
  void createDisk() {
    bed = new TestBed(root).withPool().withDisk("a", 8 * MIB);
    bed.write("a", 0, 1, 2 * MIB);
  }

  @AfterEach
  void close() {
    bed.close();
  }

  /// Writes 7 at 4 MiB with a redo log, and ends as by a kill.
  private void killWriterOf(String disk) throws IOException {
    AtomicBoolean killed = new AtomicBoolean();
    Path file = bed.varve.disks().path(at(disk));
    Qcow2Options options = Qcow2Options.readWrite().withRedoLog(id(disk), UUID::randomUUID);
    Storage storage =
        new ForwardingStorage(FileStorage.open(file, FileAccess.READ_WRITE, LockMode.WRITER)) {
          @Override
          public void write(long position, ByteBuffer src) throws IOException {
            if (killed.get()) {
              throw new InternalError("killed");
            }
            super.write(position, src);
          }

          @Override
          public void truncate(long size) throws IOException {
            if (!killed.get()) {
              super.truncate(size);
            }
          }
        };
    Qcow2Layer layer = Qcow2Layer.open(storage, options);
    // The flush stores the refcounts of the clusters that are reserved in advance.
    layer.write(
        GuestOffset.of(6 * MIB), ByteBuffer.allocate(BLOCK).put(0, (byte) 6), Below.NOTHING);
    layer.flush();
    layer.write(
        GuestOffset.of(4 * MIB), ByteBuffer.allocate(BLOCK).put(0, (byte) 7), Below.NOTHING);
    killed.set(true);
    assertThatThrownBy(layer::close).isInstanceOf(InternalError.class);
  }

  private UUID id(String disk) {
    return bed.varve.disks().show(at(disk)).id();
  }

  private void assertKept(String disk) throws IOException {
    bed.write(disk, 5 * MIB, 2, BLOCK);
    assertThat(bed.read(disk, 4 * MIB)).isEqualTo(7);
    assertThat(RedoLogs.local().hasLostWrites(id(disk))).as("lost writes").isFalse();
    assertThat(bed.varve.upkeep().doctor("p", new DoctorSpec(false, true)).ailments())
        .noneMatch(found -> found.kind() == DoctorReport.Kind.LEAKS);
  }

  private void runJobs() {
    assertThat(bed.runJobs()).extracting(JobView::state).containsOnly(JobState.DONE);
  }

  /// The small active layer moves down, and its file is replaced.
  @Test
  void merge() throws IOException {
    bed.varve.snapshots().create(at("a"), "s", SnapshotKindChoice.AUTO);
    killWriterOf("a");
    bed.varve.snapshots().delete(at("a@s"));
    runJobs();
    assertKept("a");
  }

  @Test
  void flatten() throws IOException {
    bed.varve.clones().fast(at("a"), "c");
    killWriterOf("c");
    bed.varve.clones().flatten(at("c"));
    runJobs();
    assertThat(bed.read("c", 0)).isEqualTo(1);
    assertKept("c");
  }

  @Test
  void clonesAndImports() throws IOException {
    killWriterOf("a");
    bed.varve
        .disks()
        .importImage("p", "imported", bed.varve.disks().path(at("a")), LayerFormat.QCOW2);
    bed.varve.clones().full(at("a"), "full", null);
    bed.varve.clones().fast(at("a"), "fast");
    assertKept("imported");
    assertKept("full");
    assertKept("fast");
    assertKept("a");
  }

  @Test
  void snapshot() throws IOException {
    killWriterOf("a");
    bed.varve.snapshots().create(at("a"), "s", SnapshotKindChoice.AUTO);
    assertKept("a");
  }

  @Test
  void resize() throws IOException {
    killWriterOf("a");
    bed.varve.disks().resize(at("a"), 16 * MIB, false);
    assertKept("a");
  }

  /// The clusters of unflushed writes look leaked.
  @Test
  void repair() throws IOException {
    killWriterOf("a");
    bed.varve.upkeep().doctor("p", new DoctorSpec(true, true));
    assertKept("a");
  }

  @Test
  void computeSnapshotOnExternalStorage() throws IOException {
    bed.varve.pools().create(PoolSpec.external("x", Files.createDirectory(root.resolve("x"))));
    bed.varve.disks().create("x", "image", DiskSpec.of(8 * MIB));
    killWriterOf("x/image");
    bed.varve.snapshots().create(at("x/image"), "s", SnapshotKindChoice.AUTO);
    assertThat(bed.read("x/image@s", 4 * MIB)).isEqualTo(7);
    assertKept("x/image");
  }
}
