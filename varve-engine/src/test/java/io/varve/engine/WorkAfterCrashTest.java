// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;

import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.RescanSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotView;
import io.varve.image.Below;
import io.varve.image.GuestOffset;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Options;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.internal.Directories;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A program dies in the midst of a verb. A look changes nothing and tells that; the next use of
/// the disk finds the verb done or undone. Where a VM was started on the file that the disk had
/// before, nothing that it wrote is lost.
final class WorkAfterCrashTest {
  @TempDir Path root;
  private TestBed bed;
  private Path file;

  @BeforeEach
  void open() {
    bed = new TestBed(root).withPool().withDisk("d", 4 * MIB);
    bed.write("d", 0, 1, BLOCK);
    bed.varve.snapshots().create(at("d"), "s", SnapshotKindChoice.AUTO);
    bed.write("d", 0, 2, BLOCK);
    // Allocated, so that a write there does not change the file's size.
    bed.write("d", MIB, 2, BLOCK);
    file = bed.varve.disks().show(at("d")).file();
  }

  @AfterEach
  void close() {
    bed.close();
  }

  private void diesBefore(String step, Consumer<Varve> verb) {
    assertThat(bed.diesBefore(step, verb)).as("died before %s", step).isTrue();
  }

  /// Writes as a VM does, and hides it from the modification time.
  private void work() throws IOException {
    FileTime before = Files.getLastModifiedTime(file);
    workAtOnce();
    Files.setLastModifiedTime(file, before);
  }

  private void workAtOnce() throws IOException {
    try (Qcow2Layer vm =
        Qcow2Layer.open(
            FileStorage.open(file, FileAccess.READ_WRITE, LockMode.WRITER),
            Qcow2Options.readWrite())) {
      byte[] block = new byte[BLOCK];
      Arrays.fill(block, (byte) 7);
      vm.write(GuestOffset.of(MIB), ByteBuffer.wrap(block), Below.NOTHING);
    }
  }

  private void requireHealthy() {
    assertThat(bed.varve.upkeep().doctor("p", new DoctorSpec(false, true)).ailments()).isEmpty();
    assertThat(bed.varve.pools().rescan("p", RescanSpec.REFUSE).findings()).isEmpty();
  }

  @Test
  void aLookAfterACutVerbChangesNothingAndTellsIt() throws IOException {
    for (String step : new String[] {"overlay", "freeze", "protect", "commit"}) {
      diesBefore(step, varve -> snapshot(varve));
      List<Path> files = bed.layerFiles();
      byte[] books = Files.readAllBytes(bed.books());
      String problem = "an interrupted operation has not been completed yet: snapshot-create";
      assertThat(bed.varve.disks().show(at("d")).problem()).isEqualTo(problem);
      assertThat(bed.varve.disks().list(null)).extracting(DiskView::problem).containsOnly(problem);
      assertThat(bed.varve.snapshots().tree(at("d"), false).disk().problem()).isEqualTo(problem);
      assertThat(bed.varve.snapshots().list(at("d"))).hasSize(1);
      assertThat(bed.layerFiles()).isEqualTo(files);
      assertThat(bed.books()).hasBinaryContent(books);

      bed.varve.disks().path(at("d"));
      assertThat(bed.varve.disks().show(at("d")).problem()).isNull();
      if (bed.varve.snapshots().list(at("d")).size() > 1) {
        bed.varve.snapshots().delete(at("d@new"));
        bed.runJobs();
      }
    }
  }

  @Test
  void aCutRevertIsDoneAtTheNextUse() {
    diesBefore("commit", varve -> varve.snapshots().revertAndDiscard(at("d@s")));
    assertThat(bed.varve.disks().path(at("d"))).exists().isNotEqualTo(file);
    assertThat(file).doesNotExist();
    assertThat(bed.read("d", 0)).isEqualTo(1);
  }

  @Test
  void whatAVmWroteAfterACutRevertIsNotLost() throws IOException {
    for (String keep : new String[] {null, "kept"}) {
      if (keep == null) {
        diesBefore("drop", varve -> varve.snapshots().revertAndDiscard(at("d@s")));
      } else {
        diesBefore("keep", varve -> varve.snapshots().revert(at("d@s"), keep));
      }
      work();
      assertThat(bed.varve.disks().path(at("d"))).isEqualTo(file);
      assertThat(bed.read("d", 0)).isEqualTo(2);
      assertThat(bed.read("d", MIB)).isEqualTo(7);
      assertThat(bed.layerFiles()).hasSize(2);
      requireHealthy();
    }
  }

  @Test
  void aCutSnapshotIsTakenAtTheNextUse() {
    diesBefore("protect", varve -> snapshot(varve));
    assertThat(bed.varve.disks().path(at("d"))).isNotEqualTo(file);
    assertThat(bed.varve.snapshots().list(at("d")))
        .extracting(SnapshotView::name)
        .containsExactly("s", "new");
    assertThat(bed.read("d@new", 0)).isEqualTo(2);
  }

  private static SnapshotView snapshot(Varve varve) {
    return varve.snapshots().create(at("d"), "new", SnapshotKindChoice.AUTO);
  }

  @Test
  void aCutSnapshotThatAVmWroteToIsNone() throws IOException {
    for (String step : new String[] {"protect", "commit"}) {
      diesBefore(step, varve -> snapshot(varve));
      Directories.setWritable(file, true);
      work();
      assertThat(bed.varve.disks().path(at("d"))).isEqualTo(file).isWritable();
      assertThat(bed.varve.snapshots().list(at("d"))).hasSize(1);
      assertThat(bed.read("d", MIB)).isEqualTo(7);
      assertThat(bed.layerFiles()).hasSize(2);
      requireHealthy();
    }
    assertThat(snapshot(bed.varve).name()).isEqualTo("new");
    assertThat(bed.read("d@new", MIB)).isEqualTo(7);
  }

  /// A backup may read the file that the disk was about to get. That is no reason to keep the VM
  /// from the one that it works with.
  @Test
  void whatAVmWroteWinsAlsoWhereAProgramReadsTheNewFile() throws IOException {
    Map<String, Consumer<Varve>> verbs =
        Map.of(
            "protect", varve -> snapshot(varve),
            "drop", varve -> varve.snapshots().revertAndDiscard(at("d@s")),
            "keep", varve -> varve.snapshots().revert(at("d@s"), "kept"));
    for (Map.Entry<String, Consumer<Varve>> verb : verbs.entrySet()) {
      List<Path> before = bed.layerFiles();
      diesBefore(verb.getKey(), verb.getValue());
      List<Path> made = bed.layerFiles();
      made.removeAll(before);
      work();
      try (FileStorage _ =
          FileStorage.open(made.getFirst(), FileAccess.READ_ONLY, LockMode.SHARED_READER)) {
        assertThat(bed.varve.disks().path(at("d"))).as(verb.getKey()).isEqualTo(file).isWritable();
        work();
      }
      assertThat(bed.read("d", MIB)).isEqualTo(7);
      assertThat(bed.layerFiles()).isEqualTo(before);
      requireHealthy();
    }
  }

  /// The file is used again at the very moment of the crash, and is at rest when Varve looks.
  @Test
  void aCutSnapshotThatAVmWroteToAtOnceIsNone() throws IOException {
    diesBefore("commit", varve -> snapshot(varve));
    Directories.setWritable(file, true);
    workAtOnce();
    assertThat(bed.varve.disks().path(at("d"))).isEqualTo(file);
    assertThat(bed.read("d", MIB)).isEqualTo(7);
    assertThat(bed.varve.snapshots().list(at("d"))).hasSize(1);
  }

  /// A copy or a restore of the pool changes the times of its files.
  @Test
  void aLaterModificationTimeDoesNotRollASnapshotBack() throws IOException {
    diesBefore("commit", varve -> snapshot(varve));
    long later = Files.getLastModifiedTime(file).toMillis() + 60_000;
    Files.setLastModifiedTime(file, FileTime.fromMillis(later));

    assertThat(bed.varve.disks().path(at("d"))).isNotEqualTo(file);
    assertThat(bed.read("d@new", 0)).isEqualTo(2);
  }

  @Test
  void aSnapshotOfALayerThatCannotBeSealedIsRolledBack() {
    Path old = bed.varve.disks().create("p", "v2", DiskSpec.of(MIB).withVersion(2)).file();
    diesBefore("commit", v -> v.snapshots().create(at("v2"), "new", SnapshotKindChoice.AUTO));

    assertThat(bed.varve.disks().path(at("v2"))).isEqualTo(old);
    assertThat(bed.varve.snapshots().list(at("v2"))).isEmpty();
  }

  /// A VM has the file open, and has not written yet.
  @Test
  void aSnapshotIsNotTakenAfterAllBesideAVm() throws IOException {
    diesBefore("commit", varve -> snapshot(varve));
    Directories.setWritable(file, true);
    try (FileStorage vm = FileStorage.open(file, FileAccess.READ_WRITE, LockMode.WRITER)) {
      assertThatExceptionOfType(BusyException.class)
          .isThrownBy(() -> bed.varve.disks().path(at("d")));
      assertThat(bed.varve.snapshots().list(at("d"))).hasSize(1);
      vm.flush();
    }
    assertThat(bed.varve.disks().path(at("d"))).exists();
  }

  @Test
  void anInterruptedRevertOrDeleteIsRolledBackUnderAVm() throws IOException {
    diesBefore("drop", varve -> varve.snapshots().revertAndDiscard(at("d@s")));
    requireVmKeepsItsFile();
    diesBefore("unlink", varve -> varve.disks().delete(at("d"), true));
    requireVmKeepsItsFile();
  }

  private void requireVmKeepsItsFile() throws IOException {
    try (FileStorage _ = FileStorage.open(file, FileAccess.READ_WRITE, LockMode.WRITER)) {
      assertThat(bed.varve.disks().path(at("d"))).isEqualTo(file);
    }
    assertThat(bed.read("d", 0)).isEqualTo(2);
    requireHealthy();
  }

  @Test
  void theUndoingOfASnapshotMayBeCutShortToo() throws IOException {
    for (String step : new String[] {"thaw", "undo"}) {
      diesBefore("protect", varve -> snapshot(varve));
      work();
      diesBefore(step, varve -> varve.disks().path(at("d")));
      assertThat(bed.varve.disks().path(at("d"))).isEqualTo(file).isWritable();
      assertThat(bed.read("d", MIB)).isEqualTo(7);
      assertThat(bed.layerFiles()).hasSize(2);
      requireHealthy();
    }
  }

  /// An empty folder is what is left where a file system was mounted.
  @Test
  void aLookWhileTheStoreIsAwayChangesNothing() throws IOException {
    diesBefore("commit", varve -> varve.snapshots().revertAndDiscard(at("d@s")));
    Path away = Files.move(bed.folder, root.resolve("away"));
    Files.createDirectory(bed.folder);
    assertThat(bed.varve.disks().list(null)).hasSize(1);
    assertThat(bed.varve.disks().show(at("d")).problem()).isNotNull();
    Files.delete(bed.folder);
    Files.move(away, bed.folder);
    bed.varve.disks().path(at("d"));
    assertThat(bed.varve.disks().show(at("d")).problem()).isNull();
    assertThat(bed.read("d", 0)).isEqualTo(1);
    requireHealthy();
  }

  @Test
  void aDiskThatAVmWorksWithIsNotDeletedAfterAll() throws IOException {
    diesBefore("unlink", varve -> varve.disks().delete(at("d"), true));
    work();

    assertThat(bed.read("d", MIB)).isEqualTo(7);
    assertThat(bed.read("d@s", 0)).isEqualTo(1);
    bed.varve.disks().delete(at("d"), true);
    assertThat(bed.layerFiles()).isEmpty();
  }

  /// A larger layer was to take the place of the disk's own file.
  @Test
  void aMergeThatWasCutShortDoesNotReplaceWhatAVmWrote() throws IOException {
    for (boolean booksLost : new boolean[] {false, true}) {
      bed.write("d", 0, 3, 8 * BLOCK);
      snapshot(bed.varve);
      bed.write("d", 0, 4, BLOCK);
      file = bed.varve.disks().show(at("d")).file();
      bed.varve.snapshots().delete(at("d@new"));
      diesBefore("rename", varve -> varve.jobs().runAll(null));
      workAtOnce();
      if (booksLost) {
        Files.delete(bed.books());
        bed.varve.pools().rescan("p", RescanSpec.REFUSE);
      }

      assertThat(bed.varve.disks().path(at("d"))).isEqualTo(file);
      assertThat(bed.read("d", MIB)).isEqualTo(7);
      assertThat(bed.read("d", 0)).isEqualTo(4);
      assertThat(bed.read("d", BLOCK)).isEqualTo(3);
      bed.varve.pools().collect("p", false);
      bed.runJobs();
      assertThat(bed.read("d", MIB)).isEqualTo(7);
      assertThat(bed.read("d", BLOCK)).isEqualTo(3);
      assertThat(bed.layerFiles()).hasSize(2);
      requireHealthy();
    }
  }

  /// Snapshots inside an image, on external storage.
  @Test
  void aRevertThatChangedNothingIsNotDoneLater() throws IOException {
    Path place = Files.createDirectories(root.resolve("san"));
    bed.varve.pools().create(PoolSpec.external("san", place));
    DiskAddress disk = DiskAddress.disk("san", "x");
    bed.varve.disks().create("san", "x", DiskSpec.of(4 * MIB));
    bed.varve.snapshots().create(disk, "s", SnapshotKindChoice.AUTO);
    file = bed.varve.disks().show(disk).file();
    diesBefore("change", varve -> varve.snapshots().revertAndDiscard(disk.at("s")));
    work();

    assertThat(bed.read("san/x", MIB)).isEqualTo(7);
  }
}
