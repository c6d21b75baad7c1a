// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.POOL;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.internal.store.metadata.MemoryCatalog;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.RescanSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotView;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.function.Consumer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

final class DiskRenameTest {
  @TempDir Path root;
  private TestBed bed;

  @BeforeEach
  void open() {
    bed = new TestBed(root).withPool().withDisk("d", 4 * MIB);
    bed.write("d", 0, 1, BLOCK);
    bed.varve.snapshots().create(at("d"), "s", SnapshotKindChoice.AUTO);
    bed.write("d", 0, 2, BLOCK);
    bed.varve.clones().fast(at("d@s"), "c");
  }

  @AfterEach
  void close() {
    bed.close();
  }

  private Disks disks() {
    return bed.varve.disks();
  }

  private List<String> names() {
    return disks().list(POOL).stream().map(DiskView::name).toList();
  }

  /// Looks at the pool as a catalog does that was made from the files.
  private void inNewCatalog(Consumer<TestBed> look) {
    try (TestBed other = new TestBed(root, new MemoryCatalog(), StepHook.NONE)) {
      assertThat(other.varve.pools().rescan(bed.folder).findings()).isEmpty();
      look.accept(other);
    }
  }

  private void requireRenamed(TestBed seen) {
    assertThat(seen.varve.disks().list(POOL).stream().map(DiskView::name))
        .containsExactly("c", "new");
    assertThat(seen.read("new", 0)).isEqualTo(2);
    assertThat(seen.read("new@s", 0)).isEqualTo(1);
    assertThat(seen.varve.disks().show(at("c")).clonedFrom()).isEqualTo("new@s");
  }

  @Test
  void snapshotsAndClonesStayAndNoFileMoves() {
    DiskView before = disks().show(at("d"));
    List<Path> files = bed.layerFiles();
    DiskView after = disks().rename(at("d"), "new");
    assertThat(after.name()).isEqualTo("new");
    assertThat(after.id()).isEqualTo(before.id());
    assertThat(after.file()).isEqualTo(before.file());
    assertThat(bed.layerFiles()).isEqualTo(files);
    requireRenamed(bed);
    inNewCatalog(this::requireRenamed);
    assertThat(bed.folder.resolve("renamed")).isEmptyDirectory();
  }

  @Test
  void aDiskInUseIsRenamedAndItsFileSaysSoLater() {
    try (DiskSession session = bed.varve.data().open(at("d"), true)) {
      disks().rename(at("d"), "new");
      session.write(BLOCK, ByteBuffer.wrap(new byte[] {7}));
      assertThat(names()).containsExactly("c", "new");
      assertThat(bed.folder.resolve("renamed")).isNotEmptyDirectory();
    }
    requireRenamed(bed);
    assertThat(bed.read("new", BLOCK)).isEqualTo(7);
    bed.varve.pools().collect(POOL, false);
    assertThat(bed.folder.resolve("renamed")).isEmptyDirectory();
    inNewCatalog(this::requireRenamed);
  }

  @Test
  void aRescanKnowsTheNewNameWhileTheFileIsStillInUse() {
    try (DiskSession session = bed.varve.data().open(at("d"), true)) {
      disks().rename(at("d"), "other");
      disks().rename(at("other"), "new");
      inNewCatalog(other ->
          assertThat(other.varve.disks().list(POOL).stream().map(DiskView::name))
              .containsExactly("c", "new"));
      session.flush();
    }
    inNewCatalog(this::requireRenamed);
    assertThat(bed.folder.resolve("renamed")).isEmptyDirectory();
  }

  @Test
  void ofManyLayersTheFrozenOnesAreToldLater() {
    for (int i = 0; i < 32; i++) {
      bed.varve.snapshots().create(at("d"), "s" + i, SnapshotKindChoice.AUTO);
    }
    disks().rename(at("d"), "new");
    assertThat(bed.folder.resolve("renamed")).isNotEmptyDirectory();
    inNewCatalog(this::requireRenamed);
    assertThat(bed.folder.resolve("renamed")).isEmptyDirectory();
    inNewCatalog(this::requireRenamed);
  }

  /// The books come from a copy that does not know the disk's newest layer.
  @Test
  void aNameOutlivesOldBooks() throws IOException {
    byte[] before = Files.readAllBytes(bed.books());
    bed.varve.snapshots().create(at("d"), "since", SnapshotKindChoice.AUTO);
    Files.write(bed.books(), before);
    bed.varve.disks().rename(at("d"), "shop");
    bed.varve.pools().rescan(bed.folder);
    assertThat(bed.varve.disks().list(POOL)).extracting(DiskView::name).contains("shop");
    assertThat(bed.varve.snapshots().list(at("shop")))
        .extracting(SnapshotView::name)
        .contains("since");
  }

  @Test
  void aNoteGoesWithItsDisk() {
    DiskSession session = bed.varve.data().open(at("c"), true);
    disks().rename(at("c"), "e");
    session.close();
    assertThat(bed.folder.resolve("renamed")).isNotEmptyDirectory();
    disks().delete(at("e"), false);
    assertThat(bed.folder.resolve("renamed")).isEmptyDirectory();
  }

  @Test
  void aTakenOrWrongNameIsRefused() {
    assertThatThrownBy(() -> disks().rename(at("d"), "c"))
        .isInstanceOf(AlreadyExistsException.class)
        .hasMessageContaining("p/c");
    assertThatThrownBy(() -> disks().rename(at("d"), "a b"))
        .isInstanceOf(InvalidRequestException.class);
    assertThat(names()).containsExactly("c", "d");
  }

  @Test
  void anExternalImageKeepsItsPathAndIsRefusedWhileInUse() throws IOException {
    Path place = Files.createDirectories(root.resolve("lun"));
    bed.varve.pools().create(PoolSpec.external("x", place));
    Path file = disks().create("x", "e", DiskSpec.of(MIB)).file();
    bed.write("x/e", 0, 5, BLOCK);
    bed.varve.snapshots().create(at("x/e"), "s", SnapshotKindChoice.AUTO);
    try (DiskSession session = bed.varve.data().open(at("x/e"), true)) {
      assertThatThrownBy(() -> disks().rename(at("x/e"), "f"))
          .isInstanceOf(BusyException.class)
          .hasMessageContaining(file.toString());
      session.flush();
    }
    assertThat(disks().show(at("x/e")).problem()).isNull();
    assertThat(disks().rename(at("x/e"), "f").file()).isEqualTo(file);
    bed.varve.pools().rescan("x", RescanSpec.REFUSE);
    assertThat(disks().list("x").stream().map(DiskView::name)).containsExactly("f");
    assertThat(bed.read("x/f@s", 0)).isEqualTo(5);
    assertThat(TestBed.files(place)).containsExactly(file);
    disks().create("x", "e", DiskSpec.of(MIB));
    assertThat(TestBed.files(place)).containsExactlyInAnyOrder(file, place.resolve("e-2.qcow2"));
    assertThat(bed.read("x/f", 0)).isEqualTo(5);
  }
}
