// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.POOL;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;

import io.varve.engine.catalog.IntentRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.store.metadata.MemoryCatalog;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.ExportSpec;
import io.varve.engine.model.PoolKind;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.QuorumProfile;
import io.varve.engine.model.RescanSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotView;
import io.varve.image.LayerFormat;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.function.Consumer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Two users, hosts or restored homes work on one pool: what it has is told by the pool.
class TwoHomesTest {
  @TempDir Path root;
  private TestBed bed;
  private Varve other;

  @BeforeEach
  void begin() throws IOException {
    bed = new TestBed(root).withPool().withDisk("d", MIB);
    other = home("other", new MemoryCatalog());
    other.pools().rescan(bed.folder);
  }

  @AfterEach
  void close() {
    other.close();
    bed.close();
  }

  private Varve home(String name, MemoryCatalog catalog) throws IOException {
    return Varve.open(EngineConfig.of(Files.createDirectories(root.resolve(name)), catalog));
  }

  private static List<String> disks(Varve varve) {
    return varve.disks().list(null).stream().map(DiskView::name).toList();
  }

  @Test
  void bothTakeSnapshotsInsideAnImageThatBothHaveRegistered() throws IOException {
    Path place = Files.createDirectories(root.resolve("place"));
    Path image = place.resolve("image.qcow2");
    bed.varve.disks().exportImage(at("d"), image, ExportSpec.of(LayerFormat.QCOW2));
    for (Varve each : List.of(bed.varve, other)) {
      each.pools().create(PoolSpec.external("ext", place));
      each.disks().register("ext", "e", image);
    }
    DiskAddress disk = DiskAddress.disk("ext", "e");
    bed.varve.snapshots().create(disk, "one", SnapshotKindChoice.AUTO);
    other.snapshots().create(disk, "two", SnapshotKindChoice.AUTO);
    bed.varve.snapshots().create(disk, "three", SnapshotKindChoice.AUTO);
    for (Varve each : List.of(bed.varve, other)) {
      assertThat(each.snapshots().list(disk))
          .extracting(SnapshotView::name)
          .containsExactlyInAnyOrder("one", "two", "three");
    }

    bed.varve.disks().unregister(disk);
    assertThatExceptionOfType(DamagedException.class)
        .isThrownBy(() -> other.snapshots().create(disk, "four", SnapshotKindChoice.AUTO));
    assertThat(other.disks().show(disk).problem()).contains("another image").doesNotContain("cut");
  }

  @Test
  void bothSeeWhatEitherDoes() {
    other.disks().create(POOL, "theirs", DiskSpec.of(MIB));
    bed.varve.snapshots().create(at("theirs"), "s", SnapshotKindChoice.AUTO);
    other.snapshots().hold(at("theirs@s"), "ann", "audit");
    other.pools().addHost(POOL, "h1");

    assertThat(disks(bed.varve)).containsExactly("d", "theirs").isEqualTo(disks(other));
    assertThat(other.snapshots().list(at("theirs")))
        .extracting(SnapshotView::name)
        .containsExactly("s");
    assertThat(bed.varve.snapshots().holds(at("theirs")).getFirst().reason()).isEqualTo("audit");
    assertThat(bed.varve.pools().show(POOL).hosts()).containsExactly("h1");
    assertThatExceptionOfType(AlreadyExistsException.class)
        .isThrownBy(() -> bed.varve.disks().create(POOL, "theirs", DiskSpec.of(MIB)));
  }

  @Test
  void loseNothingWhenTheyWorkAtOnce() throws Exception {
    List<Future<?>> work = new ArrayList<>();
    // Before it makes a disk, an engine may take the lock of the other's new disk for a moment.
    Varve patient = Varve.open(bed.config.withLockWait(Duration.ofMinutes(1)));
    try (ExecutorService threads = Executors.newFixedThreadPool(2)) {
      for (Varve varve : List.of(patient, other)) {
        String disk = varve == other ? "b" : "a";
        work.add(
            threads.submit(() -> {
              varve.disks().create(POOL, disk, DiskSpec.of(MIB));
              for (int i = 0; i < 20; i++) {
                varve.snapshots().create(at(disk), "s" + i, SnapshotKindChoice.AUTO);
              }
            }));
      }
    }
    for (Future<?> each : work) {
      each.get();
    }
    for (Varve varve : List.of(bed.varve, other)) {
      assertThat(disks(varve)).containsExactly("a", "b", "d");
      assertThat(varve.snapshots().list(at("a"))).hasSize(20);
      assertThat(varve.snapshots().list(at("b"))).hasSize(20);
    }
    assertThat(bed.varve.upkeep().doctor(POOL, new DoctorSpec(false, true)).ailments()).isEmpty();
  }

  /// A folder that the users of a group write to.
  @Test
  void aSharedFolderMakesASharedPool() throws IOException {
    Path place = Files.createDirectory(root.resolve("shared"));
    Files.setPosixFilePermissions(place, PosixFilePermissions.fromString("rwxrwxr-x"));
    bed.varve.pools().create(PoolSpec.virtual("q", place));
    for (Path file : TestBed.files(place)) {
      if (!file.endsWith("varve-pool.json")) {
        assertThat(Files.getPosixFilePermissions(file))
            .as(file.toString())
            .contains(PosixFilePermission.GROUP_WRITE)
            .doesNotContain(PosixFilePermission.OTHERS_WRITE);
      }
    }
  }

  /// Both homes are lost; a third one finds all in the pool.
  @Test
  void aNewHomeNeedsThePoolAlone() throws IOException {
    bed.varve.snapshots().create(at("d"), "s", SnapshotKindChoice.AUTO);
    bed.varve.snapshots().hold(at("d@s"), "ann", "audit");
    try (Varve third = home("third", new MemoryCatalog())) {
      third.pools().rescan(bed.folder);
      assertThat(disks(third)).containsExactly("d");
    }
  }

  /// A catalog that the releases before wrote to, of a user who was not there at the takeover.
  @Test
  void disksThatOnlyAnOldHomeKnowsAreAdded() throws IOException {
    bed.write("d", 0, 1, BLOCK);
    bed.varve.disks().create(POOL, "lone", DiskSpec.of(MIB));
    bed.write("lone", 0, 2, BLOCK);
    MemoryCatalog old = new MemoryCatalog();
    UUID pool = bed.varve.pools().show(POOL).id();
    PoolRow listed =
        new PoolRow(pool, POOL, bed.folder.toString(), PoolKind.VIRTUAL, QuorumProfile.QUORUM, 0);
    old.inTransaction(tx -> {
      tx.insert(listed);
      return true;
    });
    bed.changeRows(tx -> {
      tx.disk(pool, "lone")
          .ifPresent(disk ->
              old.inTransaction(theirs -> {
                theirs.insert(disk);
                tx.layersOfFamily(disk.family()).forEach(theirs::insert);
                return true;
              }));
      UUID family = tx.disk(pool, "lone").orElseThrow().family();
      tx.layersOfFamily(family).forEach(layer -> tx.deleteLayer(layer.id()));
      tx.deleteDisk(tx.disk(pool, "lone").orElseThrow().id());
    });
    assertThat(disks(bed.varve)).containsExactly("d");
    // Both know of a verb that was cut short.
    UUID family = old.inTransaction(tx -> tx.disk(pool, "lone").orElseThrow().family());
    IntentRow cut = new IntentRow(new UUID(7, 7), pool, family, "disk-make", "", 1);
    old.inTransaction(tx -> {
      tx.insert(cut);
      return true;
    });
    bed.changeRows(tx -> tx.insert(cut));

    try (Varve second = home("second", old)) {
      assertThatExceptionOfType(NotFoundException.class)
          .isThrownBy(() -> second.disks().show(at("nothing")));
      assertThat(disks(second)).containsExactly("d", "lone");
    }
    bed.changeRows(tx -> tx.deleteIntent(cut.id()));
    assertThat(disks(bed.varve)).containsExactly("d", "lone");
    assertThat(bed.read("lone", 0)).isEqualTo(2);
  }

  /// The pool comes from a stranger, whose journal names a file of this host.
  @Test
  void whatAStrangersBooksNameBeyondThePoolIsLeftAlone() throws IOException {
    Path victim = Files.writeString(root.resolve("victim"), "mine");
    UUID pool = bed.varve.pools().show(POOL).id();
    for (String verb :
        List.of("disk-register", "disk-unregister", "disk-adopt", "disk-make", "disk-import")) {
      UUID id = new UUID(7, verb.hashCode());
      String args =
          "file=" + victim + "\ndisk=" + id + "\nlayer=" + id + "\nname=x\nsize=512\nwhen=1\n";
      bed.changeRows(tx -> tx.insert(new IntentRow(id, pool, id, verb, args, 1)));
    }
    bed.varve.upkeep().doctor(POOL, new DoctorSpec(true, false));
    bed.varve.disks().create(POOL, "next", DiskSpec.of(MIB));
    assertThat(victim).hasContent("mine");
  }

  /// Both pools are used after the copy, and the books of the one come into the folder of the
  /// other.
  @Test
  void booksOfACopyThatWentOnDeleteNothingThatIsRead() throws IOException {
    bed.write("d", 0, 1, BLOCK);
    bed.varve.snapshots().create(at("d"), "one", SnapshotKindChoice.AUTO);
    bed.write("d", 0, 2, 4 * BLOCK);
    bed.varve.snapshots().create(at("d"), "two", SnapshotKindChoice.AUTO);
    bed.varve.clones().fast(at("d@two"), "c");
    Path copy = Files.createDirectories(root.resolve("copy").resolve("layers")).getParent();
    for (Path file : bed.layerFiles()) {
      Files.copy(file, copy.resolve("layers").resolve(file.getFileName()));
    }
    for (String name : List.of("varve-pool.json", "varve-books")) {
      Files.copy(bed.folder.resolve(name), copy.resolve(name));
    }
    try (Varve copied = home("copied", new MemoryCatalog())) {
      copied.pools().rescan(copy);
      copied.snapshots().delete(at("d@one"));
      copied.snapshots().revertAndDiscard(at("d@two"));
      copied.jobs().runAll(null);
      copied.disks().delete(at("c"), true);
    }
    Files.write(bed.books(), Files.readAllBytes(copy.resolve("varve-books")));

    try (Varve late = bed.again(StepHook.NONE)) {
      for (Consumer<Varve> each :
          List.<Consumer<Varve>>of(
              varve -> varve.snapshots().delete(at("d@one")),
              varve -> varve.pools().collect(POOL, false),
              varve -> varve.jobs().runAll(null))) {
        try {
          each.accept(late);
        } catch (VarveException _) {
          // It names a reason and a cure.
        }
      }
      assertThatExceptionOfType(BusyException.class)
          .isThrownBy(() -> late.disks().delete(at("d"), true))
          .withMessageContaining("varve pool rescan p");
      RescanChoices.rescan(late, () -> late.pools().rescan(POOL, RescanSpec.REFUSE));
    }
    assertThat(disks(bed.varve)).containsExactly("c", "d");
    assertThat(bed.read("c", BLOCK)).isEqualTo(2);
    assertThat(bed.read("d@two", 0)).isEqualTo(2);
  }
}
