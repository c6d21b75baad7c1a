// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.POOL;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.DoctorReport.Ailment;
import io.varve.engine.model.DoctorReport.Kind;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.image.BackingReference;
import io.varve.image.GuestOffset;
import io.varve.image.LayerFormat;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainOptions;
import io.varve.image.chain.OpenGate;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// People and other programs put files among those of a pool, also while a verb is under way. A
/// verb deletes and replaces only what is still the file that it meant.
final class FilesOfOthersTest {
  @TempDir Path root;
  private TestBed bed;

  @BeforeEach
  void open() {
    bed = new TestBed(root).withPool().withDisk("d", 4 * MIB);
    bed.write("d", 0, 1, BLOCK);
    take("s1");
    bed.write("d", BLOCK, 2, BLOCK);
  }

  @AfterEach
  void close() {
    bed.close();
  }

  private Path take(String name) {
    Path file = bed.varve.disks().show(at("d")).file();
    bed.varve.snapshots().create(at("d"), name, SnapshotKindChoice.AUTO);
    return file;
  }

  /// As `qemu-img create -b` does.
  private static Path overlay(Path base) {
    return overlay(base, String.valueOf(base.getFileName()));
  }

  private static Path overlay(Path base, String name) {
    Path file = base.resolveSibling("mine.qcow2");
    try (FileStorage storage = FileStorage.create(file, LockMode.WRITER)) {
      Qcow2Create.create(
          storage,
          Qcow2CreateOptions.ofSize(4 * MIB)
              .withBacking(new BackingReference(name, LayerFormat.QCOW2.id())));
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    return file;
  }

  private static int read(Path file, long offset) throws IOException {
    ChainOptions options = ChainOptions.readOnly(OpenGate.confinedTo(List.of(file.getParent())));
    try (Chain chain = Chain.open(file, LayerFormat.QCOW2, options)) {
      ByteBuffer one = ByteBuffer.allocate(1);
      chain.read(GuestOffset.of(offset), one);
      return one.get(0);
    }
  }

  @Test
  void aDiskStaysBeneathAnOverlayAndTheRefusalTellsWhatHelps() throws IOException {
    Path mine = overlay(take("s2"));
    assertThatThrownBy(() -> bed.varve.disks().delete(at("d"), true))
        .isInstanceOf(BusyException.class)
        .hasMessageContaining("qemu-img rebase -b '' " + mine);
    assertThat(read(mine, BLOCK)).isEqualTo(2);
  }

  /// QEMU shares the target of a block copy with no reader, and fails to start beside one.
  @Test
  void anUnlistedLayerIsIdentifiedWithoutAnImageLock() throws IOException {
    byte[] old = Files.readAllBytes(bed.books());
    bed.varve.clones().fast(at("d@s1"), "c");
    Path unlisted = bed.varve.disks().path(at("c"));
    Files.write(bed.books(), old);

    try (FileStorage _ = FileStorage.open(unlisted, FileAccess.READ_WRITE, LockMode.KEY_CHANGER)) {
      assertThatThrownBy(() -> bed.varve.disks().delete(at("d"), true))
          .isInstanceOf(BusyException.class)
          .hasMessageContaining("varve pool rescan p");
    }
  }

  /// No verb removes it, so that the doctor must not ask for that.
  @Test
  void aRetiredLayerBeneathAnOverlayIsRead() throws IOException {
    Path snapshot = take("s2");
    String json = "json:{\"driver\":\"qcow2\",\"file.filename\":\"" + snapshot + "\"}";
    for (String base : List.of(snapshot.toString(), json)) {
      Path mine = overlay(snapshot, base);
      bed.varve.snapshots().revertAndDiscard(at("d@s1"));
      if (bed.varve.snapshots().list(at("d")).size() > 1) {
        bed.varve.snapshots().delete(at("d@s2"));
      }
      bed.varve.pools().collect(POOL, false);
      bed.varve.pools().compact(POOL, false);
      bed.runJobs();
      assertThat(snapshot).exists();
      assertThat(ailments()).containsExactly(Kind.FOREIGN_LAYER);
      Files.delete(mine);
      assertThat(ailments()).containsExactly(Kind.UNREAD);
    }
    bed.varve.pools().collect(POOL, false);
    assertThat(snapshot).doesNotExist();
    assertThat(ailments()).isEmpty();
  }

  private List<Kind> ailments() {
    return bed.varve.upkeep().doctor(POOL, DoctorSpec.LOOK).ailments().stream()
        .map(Ailment::kind)
        .toList();
  }

  @Test
  void aMergeWaitsForAnOverlayThatCameWhileItMovedData() throws IOException {
    Path snapshot = take("s2");
    bed.varve.snapshots().delete(at("d@s2"));
    Varve merging =
        bed.again((verb, step) -> {
          if (verb.equals("merge") && step.equals("commit")) {
            overlay(snapshot);
          }
        });
    merging.jobs().runAll(null);
    merging.close();

    assertThat(read(snapshot.resolveSibling("mine.qcow2"), BLOCK)).isEqualTo(2);
    Files.delete(snapshot.resolveSibling("mine.qcow2"));
    bed.runJobs();
    assertThat(snapshot).doesNotExist();
    assertThat(bed.read("d", BLOCK)).isEqualTo(2);
  }

  /// Clones hide what a deleted snapshot holds, and an overlay that comes then shows it.
  @Test
  void aPunchWaitsForAnOverlayThatCameAfterTheLook() throws IOException {
    Path snapshot = take("s2");
    bed.varve.clones().fast(at("d@s2"), "c");
    bed.varve.snapshots().delete(at("d@s2"));
    bed.write("d", BLOCK, 3, BLOCK);
    bed.write("c", BLOCK, 4, BLOCK);
    bed.varve.pools().compact(POOL, false);
    Varve punching =
        bed.again((verb, step) -> {
          if (verb.equals("reclaim") && step.equals("punch")) {
            overlay(snapshot);
          }
        });
    punching.jobs().runAll(null);
    punching.close();

    assertThat(read(snapshot.resolveSibling("mine.qcow2"), BLOCK)).isEqualTo(2);
    Files.delete(snapshot.resolveSibling("mine.qcow2"));
    assertThat(bed.runJobs()).isNotEmpty().allMatch(job -> job.freedBytes() == BLOCK);
  }

  @Test
  void aDeleteThatWasCutShortLeavesWhatAnOverlayReads() throws IOException {
    Path leaf = take("s2");
    bed.varve.snapshots().revertAndDiscard(at("d@s1"));
    assertThat(bed.diesBefore("unlink", varve -> varve.snapshots().delete(at("d@s2")))).isTrue();
    Path mine = overlay(leaf);

    bed.varve.disks().path(at("d"));
    bed.runJobs();
    assertThat(read(mine, BLOCK)).isEqualTo(2);
  }

  @Test
  void aDeleteThatWasCutShortLeavesAStrangersFile() throws IOException {
    Path leaf = take("s2");
    bed.varve.snapshots().revertAndDiscard(at("d@s1"));
    assertThat(bed.diesBefore("unlink", varve -> varve.snapshots().delete(at("d@s2")))).isTrue();
    Files.delete(leaf);
    Files.writeString(leaf, "mine");

    bed.varve.disks().path(at("d"));
    assertThat(leaf).hasContent("mine").isWritable();
    assertThat(bed.read("d", 0)).isEqualTo(1);
  }

  @Test
  void aMergeThatWasCutShortSetsAStrangersFileAside() throws IOException {
    bed.write("d", 0, 3, 8 * BLOCK);
    take("s2");
    bed.write("d", 0, 4, BLOCK);
    Path top = bed.varve.disks().show(at("d")).file();
    bed.varve.snapshots().delete(at("d@s2"));
    assertThat(bed.diesBefore("rename", varve -> varve.jobs().runAll(null))).isTrue();
    Files.delete(top);
    Files.writeString(top, "mine");

    bed.varve.disks().path(at("d"));
    assertThat(bed.read("d", 0)).isEqualTo(4);
    assertThat(bed.read("d", BLOCK)).isEqualTo(3);
    assertThat(bed.folder.resolve("set-aside").resolve(top.getFileName())).hasContent("mine");
  }

  @Test
  void aFileInThePlaceOfADiskIsNotDeleted() throws IOException {
    Path place = Files.createDirectories(root.resolve("san"));
    bed.varve.pools().create(PoolSpec.external("san", place));
    bed.varve.disks().create("san", "x", DiskSpec.of(MIB));
    bed.varve.disks().create("san", "other", DiskSpec.of(MIB));
    bed.varve.disks().create(POOL, "y", DiskSpec.of(MIB));
    for (String disk : List.of("san/x", "y")) {
      Path file = bed.varve.disks().show(at(disk)).file();
      Files.delete(file);
      try (FileStorage storage = FileStorage.create(file, LockMode.WRITER)) {
        Qcow2Create.create(storage, Qcow2CreateOptions.ofSize(MIB));
      }
      assertThatExceptionOfType(DamagedException.class)
          .isThrownBy(() -> bed.varve.disks().delete(at(disk), true));
      assertThat(file).exists();
      Files.delete(file);
      bed.varve.disks().delete(at(disk), true);
    }
  }
}
