// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.model.AdoptSpec;
import io.varve.engine.model.ApplySpec;
import io.varve.engine.model.DiffSpec;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.ExportSpec;
import io.varve.engine.model.JobState;
import io.varve.engine.model.JobView;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.StoreReserve;
import io.varve.image.LayerFormat;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.testkit.QemuTools;
import io.varve.testkit.ScratchFileSystem;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A store with 4 MiB free: what is done there leaves at least the room that it found.
final class RoomTest {
  @TempDir Path root;
  private ScratchFileSystem small;
  private TestBed bed;

  /// `d` has 10 MiB beneath its snapshot `old`, and 10 MiB above it.
  @BeforeEach
  void nearlyFull() throws IOException {
    small = ScratchFileSystem.tmpfs(root, 28L * MIB);
    bed = new TestBed(small.root()).withPool().withDisk("d", 32L * MIB);
    bed.write("d", 0, 1, 10 * MIB);
    bed.varve.snapshots().create(at("d"), "old", SnapshotKindChoice.AUTO);
    bed.write("d", 10L * MIB, 2, 10 * MIB);
    fill();
  }

  private void fill() throws IOException {
    Files.write(small.root().resolve("other-vm"), new byte[(int) (free() - 4 * MIB)]);
  }

  /// Leaves nothing to VMs.
  private Varve carefree() {
    return Varve.open(bed.config.withReserve(StoreReserve.NONE));
  }

  private static byte[] filled(int length) {
    byte[] bytes = new byte[length];
    Arrays.fill(bytes, (byte) 1);
    return bytes;
  }

  @AfterEach
  void close() throws IOException {
    bed.close();
    small.close();
  }

  private long free() {
    return small.root().toFile().getUsableSpace();
  }

  private void assertContent() throws IOException {
    for (int mib = 0; mib < 20; mib++) {
      assertThat(bed.read("d", (long) mib * MIB + 4096)).isEqualTo(mib < 10 ? 1 : 2);
    }
    for (Path file : bed.layerFiles()) {
      QemuTools.require().check(file).assertClean();
    }
  }

  @Test
  void aDeleteFreesBehindItself() throws IOException {
    long before = free();
    bed.varve.snapshots().delete(at("d@old"));
    assertThat(bed.runJobs()).extracting(JobView::reason).containsOnlyNulls();
    assertThat(free()).isGreaterThanOrEqualTo(before);
    assertThat(bed.layerFiles()).hasSize(1);
    assertContent();
  }

  @Test
  void aDeleteThatDiesOnTheWayLosesNothing() throws IOException {
    long before = free();
    bed.varve.snapshots().delete(at("d@old"));
    Consumer<Varve> run = varve -> varve.jobs().runAll(null);
    int cut = 0;
    while (bed.diesAt(cut, run)) {
      assertContent();
      cut += 3;
    }
    assertThat(cut).isGreaterThan(6);
    assertThat(bed.layerFiles()).hasSize(1);
    assertThat(free()).isGreaterThanOrEqualTo(before);
    assertContent();
  }

  /// Each verb, beside deletes: it gives back what it took, or tells what it needs.
  @Test
  void everyVerbLeavesTheRoomThatItFoundOrTellsWhatItNeeds() throws IOException {
    Files.delete(small.root().resolve("other-vm"));
    carefree().clones().fast(at("d@old"), "c");
    Path image = Files.write(root.resolve("web.raw"), filled(10 * MIB));
    fill();
    Varve varve = bed.varve;
    Map<String, Runnable> verbs = new LinkedHashMap<>();
    verbs.put("create", () -> varve.disks().create(TestBed.POOL, "e", DiskSpec.of(MIB)));
    verbs.put("import", () -> varve.disks().importImage(TestBed.POOL, "i", image, LayerFormat.RAW));
    Path copy = small.root().resolve("copy.raw");
    verbs.put(
        "export", () -> varve.disks().exportImage(at("d"), copy, ExportSpec.of(LayerFormat.RAW)));
    verbs.put("snapshot", () -> varve.snapshots().create(at("d"), "n", SnapshotKindChoice.AUTO));
    verbs.put("fast clone", () -> varve.clones().fast(at("d@old"), "e"));
    verbs.put("fast clone of now", () -> varve.clones().fast(at("d"), "e"));
    verbs.put("full clone", () -> varve.clones().full(at("d"), "e", null));
    verbs.put("flatten", () -> flatten(varve));
    verbs.put("promote", () -> varve.clones().promote(at("c")));
    verbs.put("grow", () -> varve.disks().resize(at("d"), 64L * MIB, false));
    verbs.put("grow by far", () -> varve.disks().resize(at("d"), 1L << 50, false));
    ByteArrayInputStream much = new ByteArrayInputStream(filled(8 * MIB));
    verbs.put("write", () -> varve.data().write(at("d"), 20L * MIB, much, 8 * MIB));
    verbs.put("revert and keep", () -> varve.snapshots().revert(at("c@old"), "kept"));
    verbs.put("rename", () -> varve.disks().rename(at("d"), "d2"));
    verbs.put("collect", () -> varve.pools().collect(TestBed.POOL, true));
    verbs.put("revert", () -> varve.snapshots().revertAndDiscard(at("c@old")));
    verbs.forEach((verb, run) -> {
      long before = free();
      try {
        run.run();
      } catch (StoreException e) {
        assertThat(e).as(verb).hasMessageContaining(" needs ").hasMessageContaining(" free");
      }
      // The pool's books may grow by a page.
      assertThat(free()).as(verb).isGreaterThanOrEqualTo(before - 8192);
    });
    assertThat(bed.read("d2", 4096)).isEqualTo(1);
    assertThat(bed.read("c", 4096)).isEqualTo(1);
  }

  /// A caller may name the whole disk as the most that comes.
  @Test
  void aShortWriteIntoADiskLargerThanTheStoreNeedsLittle() {
    Varve varve = carefree();
    DiskAddress disk = at("large");
    varve.disks().create(TestBed.POOL, "large", DiskSpec.of(1024L * MIB));
    byte[] two = {1, 2};
    assertThat(varve.data().write(disk, 0, new ByteArrayInputStream(two), 1024L * MIB))
        .isEqualTo(2);
  }

  /// What a snapshot inside the file shares gets a new place as well.
  @Test
  void aWriteOverAComputeSnapshotIsRefusedBeforeItBegins() throws IOException {
    Files.delete(small.root().resolve("other-vm"));
    Path lun = Files.createDirectory(small.root().resolve("lun"));
    Varve varve = carefree();
    varve.pools().create(PoolSpec.external("x", lun));
    varve.disks().create("x", "e", DiskSpec.of(16L * MIB));
    DiskAddress disk = DiskAddress.parse("x/e");
    int much = (int) (free() * 2 / 3);
    varve.data().write(disk, 0, new ByteArrayInputStream(filled(much)), much);
    varve.data().write(disk, 0, new ByteArrayInputStream(filled(much)), much);
    varve.snapshots().create(disk, "s", SnapshotKindChoice.AUTO);
    long before = free();
    ByteArrayInputStream again = new ByteArrayInputStream(filled(much));
    assertThatThrownBy(() -> varve.data().write(disk, 0, again, much))
        .isInstanceOf(StoreException.class)
        .hasMessageContaining("the write needs");
    assertThat(free()).isEqualTo(before);
  }

  /// A job that lacks room waits, and tells the same.
  private static void flatten(Varve varve) {
    varve.clones().flatten(at("c"));
    for (JobView job : varve.jobs().runAll(null)) {
      assertThat(job.reason()).contains(" needs ", " free");
      varve.jobs().cancel(job.id().toString());
    }
  }

  @Test
  void aChainIsNotCopiedWhereItHasNoRoom() throws IOException {
    Path raw = Files.write(root.resolve("raw"), new byte[10 * MIB]);
    Path image = root.resolve("web.qcow2");
    QemuTools.require()
        .img("convert", "-S", "0", "-O", "qcow2", raw.toString(), image.toString())
        .ok();
    long before = free();
    AdoptSpec.Top web = new AdoptSpec.Top("web", image);
    AdoptSpec spec = new AdoptSpec(TestBed.POOL, List.of(web), List.of(), List.of(), true, false);
    assertThatThrownBy(() -> bed.varve.upkeep().adopt(spec))
        .hasMessageContaining("the copy needs 11 MiB");
    // The pool's books may grow by a page.
    assertThat(free()).isGreaterThanOrEqualTo(before - MIB / 4);
  }

  @Test
  void aMergeBesideAReaderWaitsForRoom() throws IOException {
    long before = free();
    Path old = bed.varve.snapshots().show(at("d@old")).file();
    try (FileStorage _ = FileStorage.open(old, FileAccess.READ_ONLY, LockMode.SHARED_READER)) {
      bed.varve.snapshots().delete(at("d@old"));
      List<JobView> jobs = bed.runJobs();
      assertThat(jobs).extracting(JobView::state).containsOnly(JobState.WAITING);
      assertThat(jobs.getFirst().reason()).contains("needs 10 MiB", "has 4 MiB free");
      assertThat(free()).isGreaterThanOrEqualTo(before - MIB / 4);
    }
    bed.runJobs();
    assertThat(free()).isGreaterThanOrEqualTo(before);
    assertContent();
  }

  /// Lets a job move what it has to move, and no more.
  private JobView stopBeforeTheEnd() {
    Varve stopping =
        bed.again((_, step) -> {
          if (step.equals("commit")) {
            throw new IllegalStateException("stop");
          }
        });
    return stopping.jobs().runAll(null).getFirst();
  }

  private void makeRoom() throws IOException {
    Files.delete(small.root().resolve("other-vm"));
    small.close();
    small = ScratchFileSystem.tmpfs(root, 128L * MIB);
    bed = new TestBed(small.root()).withPool().withDisk("d", 32L * MIB);
    bed.write("d", 0, 1, 10 * MIB);
    bed.varve.snapshots().create(at("d"), "old", SnapshotKindChoice.AUTO);
    bed.write("d", 10L * MIB, 2, 10 * MIB);
  }

  @Test
  void aCancelledMergeFreesWhatItCopied() throws IOException {
    bed.close();
    makeRoom();
    bed.varve.snapshots().delete(at("d@old"));
    long before = free();
    JobView job = stopBeforeTheEnd();
    assertThat(free()).isLessThan(before - 9 * MIB);
    assertThat(bed.varve.jobs().cancel(job.id().toString()).freedBytes()).isGreaterThan(9 * MIB);
    assertThat(free()).isGreaterThan(before - MIB);
    assertContent();
    bed.varve.pools().collect(TestBed.POOL, true);
    bed.runJobs();
    assertThat(bed.layerFiles()).hasSize(1);
    assertContent();
  }

  @Test
  void aCancelledMergeIntoTheLowerLayerFreesWhatItCopied() throws IOException {
    bed.close();
    makeRoom();
    bed.withDisk("e", 32L * MIB);
    bed.write("e", 0, 1, 20 * MIB);
    bed.varve.snapshots().create(at("e"), "old", SnapshotKindChoice.AUTO);
    bed.write("e", 20L * MIB, 2, 5 * MIB);
    bed.varve.snapshots().delete(at("e@old"));
    long before = free();
    JobView job = stopBeforeTheEnd();
    assertThat(job.doneBytes()).isEqualTo(5 * MIB);
    assertThat(free()).isLessThan(before - 4 * MIB);
    assertThat(bed.varve.jobs().cancel(job.id().toString()).freedBytes()).isGreaterThan(4 * MIB);
    assertThat(bed.read("e", 19L * MIB)).isEqualTo(1);
    assertThat(bed.read("e", 20L * MIB)).isEqualTo(2);
    assertThat(bed.read("e", 25L * MIB)).isZero();
    assertContent();
  }

  @Test
  void aCancelledFlatteningFreesWhatItCopied() throws IOException {
    bed.close();
    makeRoom();
    bed.varve.clones().fast(at("d@old"), List.of("c"));
    bed.write("c", MIB, 3, MIB);
    long before = free();
    bed.varve.clones().flatten(at("c"));
    JobView job = stopBeforeTheEnd();
    assertThat(free()).isLessThan(before - 8 * MIB);
    bed.varve.jobs().cancel(job.id().toString());
    assertThat(free()).isGreaterThan(before - MIB);
    assertThat(bed.read("c", 0)).isEqualTo(1);
    assertThat(bed.read("c", MIB)).isEqualTo(3);
    assertThat(bed.read("c", 9L * MIB)).isEqualTo(1);
    assertContent();
  }

  @Test
  void aCopyIsRefusedBeforeItBegins() {
    long before = free();
    assertThatThrownBy(() -> bed.varve.clones().full(at("d"), "copy", null))
        .isInstanceOf(StoreException.class)
        .hasMessageContaining("needs 21 MiB")
        .hasMessageContaining("has 4 MiB free");
    assertThat(free()).isEqualTo(before);
  }

  @Test
  void aStreamLeavesTheReserve() throws IOException {
    ByteArrayOutputStream stream = new ByteArrayOutputStream();
    bed.varve.diffs().send(null, at("d@old"), DiffSpec.USUAL, stream);
    Varve careful = Varve.open(bed.config.withReserve(new StoreReserve(100, 2L * MIB)));
    long before = free();
    ByteArrayInputStream in = new ByteArrayInputStream(stream.toByteArray());
    assertThatThrownBy(() -> careful.diffs().apply(at("p/copy"), in, ApplySpec.USUAL))
        .isInstanceOf(StoreException.class)
        .hasMessageContaining("are reserved");
    assertThat(free()).isEqualTo(before);
  }

  @Test
  void theReserveIsKept() throws IOException {
    carefree().disks().create(TestBed.POOL, "little", DiskSpec.of(4L * MIB));
    bed.write("little", 0, 1, MIB);
    Varve careful = Varve.open(bed.config.withReserve(new StoreReserve(100, 3L * MIB)));
    assertThatThrownBy(() -> careful.clones().full(at("little"), "copy", null))
        .isInstanceOf(StoreException.class)
        .hasMessageContaining("are reserved")
        .hasMessageContaining("VARVE_RESERVE=0");
    carefree().clones().full(at("little"), "copy", null);
  }

  @Test
  void aPoolHasAReserveOfItsOwn() throws IOException {
    carefree().disks().create(TestBed.POOL, "little", DiskSpec.of(4L * MIB));
    bed.write("little", 0, 1, MIB);
    Varve usual = Varve.open(bed.config.withReserve(StoreReserve.USUAL));
    usual.pools().setReserve("p", new StoreReserve(100, 3L * MIB));
    assertThat(usual.pools().reserve("p").mostBytes()).isEqualTo(3L * MIB);
    assertThatThrownBy(() -> usual.clones().full(at("little"), "copy", null))
        .isInstanceOf(StoreException.class)
        .hasMessageContaining("are reserved")
        .hasMessageContaining("varve pool collect p --now");
    carefree().clones().full(at("little"), "one", null);
  }
}
