// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.integrity.Damage;
import io.varve.engine.integrity.Integrity;
import io.varve.engine.integrity.ScrubResult;
import io.varve.engine.integrity.ScrubSpec;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.model.DiffSpec;
import io.varve.engine.model.ExportSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.view.Internals;
import io.varve.image.Below;
import io.varve.image.GuestOffset;
import io.varve.image.LayerFormat;
import io.varve.image.qcow2.Qcow2Layer;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.FileTime;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// What a changed size or modification time of a frozen layer leads to.
final class OutsideChangesTest {
  private static final ScrubSpec ALL = ScrubSpec.of("p");
  private static final FileTime LATER = FileTime.fromMillis(4_000_000_000_000L);

  @TempDir Path root;
  private TestBed bed;
  private Integrity integrity;

  /// `s1` holds blocks 0 to 7. `s2` overwrites block 0 and a part of block 1.
  @BeforeEach
  void twoSnapshots() {
    bed = new TestBed(root);
    bed.varve.pools().create(PoolSpec.virtual("p", bed.folder).withExtendedL2(true));
    bed.withDisk("d", 4 * MIB);
    integrity = Internals.of(bed.varve).integrity();
    bed.write("d", 0, 1, 8 * BLOCK);
    bed.varve.snapshots().create(at("d"), "s1", SnapshotKindChoice.AUTO);
    bed.write("d", 0, 2, BLOCK + 4096);
    bed.varve.snapshots().create(at("d"), "s2", SnapshotKindChoice.AUTO);
    integrity.update(ALL);
  }

  @AfterEach
  void close() {
    bed.close();
  }

  private Path file(String snapshot) {
    return bed.varve.snapshots().show(at("d@" + snapshot)).file();
  }

  /// Keeps the seal, as `qemu-img commit` does.
  private void overwrite(String snapshot, long offset) throws IOException {
    byte[] bytes = new byte[BLOCK];
    Arrays.fill(bytes, (byte) 9);
    try (Qcow2Layer layer = LayerFiles.openFilling(file(snapshot))) {
      layer.write(GuestOffset.of(offset), ByteBuffer.wrap(bytes), Below.NOTHING);
    }
    // The file system's clock may not have advanced.
    Files.setLastModifiedTime(file(snapshot), LATER);
  }

  private List<Boolean> modified() {
    return integrity.update(ALL).damage().stream().map(Damage::modified).toList();
  }

  @Test
  void varvesOwnChangesCauseNoRead() {
    bed.varve.clones().fast(at("d@s2"), "c");
    bed.varve.snapshots().create(at("c"), "own", SnapshotKindChoice.AUTO);
    integrity.update(ALL);
    List<Runnable> changes =
        List.of(
            () -> bed.varve.snapshots().hold(at("d@s1"), "ann", "audit"),
            () -> bed.varve.snapshots().release(at("d@s1")),
            () -> bed.varve.snapshots().rename(at("d@s2"), "second"),
            () -> bed.varve.snapshots().delete(List.of(at("d@s1"))),
            () -> bed.runJobs(),
            () -> bed.varve.disks().rename(at("d"), "e"),
            () -> bed.varve.clones().flatten(at("c")),
            () -> bed.runJobs());
    List<Long> read = new ArrayList<>();
    for (Runnable change : changes) {
      change.run();
      read.add(integrity.update(ALL).readBytes());
    }
    assertThat(read).containsOnly(0L);
  }

  private void snapshotWithoutChecksums() {
    bed.write("d", 0, 3, BLOCK);
    bed.varve.snapshots().create(at("d"), "s3", SnapshotKindChoice.AUTO);
  }

  /// Each of them writes to the file of `s3`.
  private List<Runnable> ownChanges() {
    return List.of(
        () -> bed.varve.snapshots().hold(at("d@s3"), "ann", "audit"),
        () -> bed.varve.snapshots().release(at("d@s3")),
        () -> bed.varve.snapshots().delete(List.of(at("d@s2"))),
        () -> bed.runJobs(),
        () -> integrity.update(ALL));
  }

  @Test
  void aWriteBeforeTheFirstChecksumsIsReportedUntilItIsAccepted() throws IOException {
    snapshotWithoutChecksums();
    bed.varve.snapshots().rename(at("d@s3"), "other");
    bed.varve.snapshots().rename(at("d@other"), "s3");
    overwrite("s3", 0);

    for (Runnable change : ownChanges()) {
      change.run();
      assertThat(integrity.earlyWrites("p")).extracting(Damage::file).containsExactly(file("s3"));
    }

    assertThat(integrity.accept(ALL).repaired()).hasSize(1);
    assertThat(integrity.earlyWrites("p")).isEmpty();
  }

  @Test
  void varvesOwnChangesAndACopyAreNoEarlyWrites() throws IOException {
    snapshotWithoutChecksums();
    for (Runnable change : ownChanges()) {
      change.run();
      assertThat(integrity.earlyWrites("p")).isEmpty();
    }

    bed.varve.snapshots().create(at("d"), "s4", SnapshotKindChoice.AUTO);
    Path copy = Files.copy(file("s4"), root.resolve("copy"));
    Files.setLastModifiedTime(copy, LATER);
    Files.move(copy, file("s4"), StandardCopyOption.REPLACE_EXISTING);
    assertThat(integrity.earlyWrites("p")).isEmpty();
  }

  @Test
  void aCopiedFileIsVerifiedOnceAndIsNoFinding() throws IOException {
    Path copy = Files.copy(file("s1"), root.resolve("copy"));
    Files.setLastModifiedTime(copy, LATER);
    Files.move(copy, file("s1"), StandardCopyOption.REPLACE_EXISTING);
    ScrubResult result = integrity.update(ALL);
    assertThat(result.verified()).isEqualTo(1);
    assertThat(result.damage()).isEmpty();
    assertThat(integrity.update(ALL).readBytes()).isZero();
  }

  @Test
  void aChangedSizeIsEnough() throws IOException {
    FileTime before = Files.getLastModifiedTime(file("s2"));
    overwrite("s2", 20 * BLOCK);
    Files.setLastModifiedTime(file("s2"), before);
    assertThat(modified()).containsExactly(true);
  }

  @Test
  void aHoldAndAMergeDoNotHideAnEarlierChange() throws IOException {
    overwrite("s1", 5 * BLOCK);
    bed.varve.snapshots().hold(at("d@s1"), "ann", "audit");
    bed.varve.snapshots().release(at("d@s1"));
    bed.varve.snapshots().delete(List.of(at("d@s1")));
    bed.runJobs();
    assertThat(modified()).containsExactly(true);
  }

  @Test
  void aFlippedByteIsBitRotEvenInAFileWithANewTime() throws IOException {
    assertThat(BitRot.inData(file("s1"), 5 * BLOCK + 77)).isTrue();
    Files.setLastModifiedTime(file("s1"), LATER);
    assertThat(modified()).containsExactly(false);
  }

  @Test
  void aGarbledBlockIsBitRotIfTheFileWasNotWritten() throws IOException {
    FileTime before = Files.getLastModifiedTime(file("s1"));
    overwrite("s1", 5 * BLOCK);
    Files.setLastModifiedTime(file("s1"), before);
    assertThat(integrity.scrub(ALL).damage()).extracting(Damage::modified).containsExactly(false);
    Files.setLastModifiedTime(file("s1"), LATER);
    assertThat(modified()).containsExactly(false);
  }

  @Test
  void acceptingAChangeCoversTheSnapshotsAboveIt() throws IOException {
    overwrite("s1", BLOCK);
    assertThat(modified()).containsExactly(true);
    assertThat(integrity.accept(ALL).remaining()).isEmpty();
    assertThat(integrity.scrub(ALL).damage()).isEmpty();

    bed.write("d", 3 * BLOCK, 3, BLOCK);
    List<Long> edges = new ArrayList<>();
    bed.varve
        .diffs()
        .ranges(
            at("d@s2"), at("d"), false, (start, length, _) -> edges.addAll(List.of(start, length)));
    assertThat(edges).containsExactly((long) BLOCK, (long) BLOCK, 3L * BLOCK, (long) BLOCK);
  }

  @Test
  void aStreamDoesNotLeaveTheChangeOut() throws IOException {
    overwrite("s1", 5 * BLOCK);
    assertThatThrownBy(() ->
            bed.varve
                .diffs()
                .send(at("d@s1"), at("d@s2"), DiffSpec.USUAL, new ByteArrayOutputStream()))
        .hasMessageContaining("changed by another program");
  }

  @Test
  void aListOfRangesDoesNotLeaveTheChangeOut() throws IOException {
    overwrite("s1", 5 * BLOCK);
    assertThatThrownBy(() -> bed.varve.diffs().ranges(at("d@s1"), at("d"), false, (_, _, _) -> {}))
        .hasMessageContaining("changed by another program");
  }

  @Test
  void aRevertDoesNotRestoreTheChange() throws IOException {
    overwrite("s2", 5 * BLOCK);
    assertThatThrownBy(() -> bed.varve.snapshots().revertAndDiscard(at("d@s2")))
        .hasMessageContaining("changed by another program");
    bed.varve.snapshots().revertAndDiscard(at("d@s1"));
  }

  @Test
  void aRebuildKeepsTheOldFile() throws IOException {
    UUID id = bed.varve.snapshots().show(at("d@s2")).id();
    Map<UUID, byte[]> replica = Map.of(id, bed.readAll("d@s2"));
    Path file = file("s2");
    BitRot.flip(file, 0, 1);
    byte[] damaged = Files.readAllBytes(file);
    integrity.scrub(ALL);
    assertThat(integrity.repair(ALL, BitRot.source(replica)).remaining()).isEmpty();
    assertThat(bed.folder.resolve("set-aside/" + file.getFileName() + ".damaged"))
        .hasBinaryContent(damaged);
  }

  @Test
  void knownDamageIsNotCopied() throws IOException {
    assertThat(BitRot.inData(file("s1"), 5 * BLOCK)).isTrue();
    integrity.scrub(ALL);
    Path image = root.resolve("export.raw");
    ByteArrayOutputStream out = new ByteArrayOutputStream();
    for (DiskAddress source : List.of(at("d"), at("d@s2"))) {
      List<Runnable> copies =
          List.of(
              () -> bed.varve.clones().full(source, "copy", null),
              () -> bed.varve.disks().exportImage(source, image, ExportSpec.of(LayerFormat.RAW)),
              () -> bed.varve.data().read(source, 4 * BLOCK, 2 * BLOCK, out));
      for (Runnable copy : copies) {
        assertThatThrownBy(copy::run).isInstanceOf(DamagedException.class);
      }
    }
    assertThat(image).doesNotExist();
    assertThat(out.size()).isZero();
    assertThat(bed.varve.disks().list("p")).hasSize(1);

    bed.write("d", 5 * BLOCK, 3, BLOCK);
    bed.varve.clones().full(at("d"), "copy", null);
  }
}
