// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.POOL;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowableOfType;

import io.varve.engine.internal.store.metadata.MemoryCatalog;
import io.varve.engine.model.DeleteOutcome.How;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.JobState;
import io.varve.engine.model.JobView;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.RescanReport;
import io.varve.engine.model.RescanReport.Finding;
import io.varve.engine.model.RescanSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotView;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/// The files alone bring everything back.
final class RescanTest {
  @TempDir Path root;
  private TestBed bed;

  @BeforeEach
  void open() {
    bed = new TestBed(root).withPool().withDisk("d", 4 * MIB);
    bed.write("d", 0, 1, BLOCK);
    snapshot("d", "s1");
    bed.write("d", 0, 2, BLOCK);
    snapshot("d", "s2");
    bed.varve.snapshots().revertAndDiscard(at("d@s1"));
    bed.write("d", BLOCK, 3, BLOCK);
    bed.varve.clones().fast(at("d@s1"), List.of("c1", "c2"));
    bed.write("c1", 0, 4, BLOCK);
    snapshot("c1", "inside");
  }

  private void snapshot(String disk, String name) {
    bed.varve.snapshots().create(at(disk), name, SnapshotKindChoice.AUTO);
  }

  private RescanReport loseTheCatalog() {
    bed.close();
    bed = new TestBed(root, new MemoryCatalog(), StepHook.NONE);
    return bed.varve.pools().rescan(bed.folder);
  }

  @Test
  void bringsBackDisksSnapshotsAndTheirTrees() {
    List<String> tree = bed.tree("d");
    List<String> cloneTree = bed.tree("c1");
    List<SnapshotView> snapshots = bed.varve.snapshots().list(at("d"));
    RescanReport report = loseTheCatalog();
    assertThat(report.disks()).isEqualTo(3);
    assertThat(report.snapshots()).isEqualTo(3);
    assertThat(report.findings()).isEmpty();
    assertThat(bed.tree("d")).isEqualTo(tree);
    assertThat(bed.tree("c1")).isEqualTo(cloneTree);
    assertThat(bed.varve.snapshots().list(at("d"))).isEqualTo(snapshots);
    assertThat(bed.read("d@s2", 0)).isEqualTo(2);
    assertThat(bed.read("c1", 0)).isEqualTo(4);
    assertThat(bed.varve.disks().show(at("c2")).clonedFrom()).isEqualTo("d@s1");
    assertThat(bed.varve.snapshots().delete(at("d@s1")).how()).isEqualTo(How.RETIRED);
    assertThat(bed.read("c2", 0)).isEqualTo(1);
  }

  @Test
  void keepsRetiredLayersRetired() {
    bed.varve.snapshots().delete(at("d@s1"));
    loseTheCatalog();
    assertThat(bed.tree("d")).contains("(retired)<-", "s2<(retired)", "*p/d<(retired)");
    assertThat(bed.varve.snapshots().list(at("d"))).hasSize(1);
    assertThat(bed.read("c2", 0)).isEqualTo(1);
  }

  /// The missing layer is the only child of a retired one.
  @ParameterizedTest
  @ValueSource(strings = {"held", "retired", "recoverable"})
  void aMissingBackingFileCanBeRestoredAfterACollection(String state) throws IOException {
    bed.withDisk("e", 4 * MIB);
    for (int i = 0; i < 2; i++) {
      bed.write("e", (long) i * BLOCK, 5 + i, BLOCK);
      snapshot("e", "v" + i);
    }
    bed.varve.clones().fast(at("e@v1"), List.of("clone"));
    Path file = bed.varve.snapshots().show(at("e@v1")).file();
    switch (state) {
      case "held" -> bed.varve.snapshots().hold(at("e@v1"), "ann", "audit");
      case "retired" -> bed.varve.snapshots().delete(List.of(at("e@v1")), Duration.ZERO);
      default -> bed.varve.snapshots().delete(List.of(at("e@v1")), Duration.ofDays(1));
    }
    bed.varve.snapshots().delete(List.of(at("e@v0")), Duration.ZERO);
    List<String> before = bed.tree("e");
    Path away = Files.move(file, root.resolve("away"));

    assertThat(bed.varve.pools().rescan("p", RescanSpec.REFUSE).findings()).hasSize(2);
    bed.varve.pools().collect("p", false);
    Files.move(away, file);

    assertThat(bed.varve.upkeep().doctor("p", DoctorSpec.LOOK).ailments()).isEmpty();
    assertThat(bed.tree("e")).isEqualTo(before);
    bed.varve.pools().collect("p", false);
    for (String disk : List.of("e", "clone")) {
      assertThat(List.of(bed.read(disk, 0), bed.read(disk, BLOCK))).containsExactly(5, 6);
    }
  }

  @Test
  void aLostBackingFileIsForgottenWithItsDisk() throws IOException {
    Files.delete(bed.varve.snapshots().show(at("c1@inside")).file());
    bed.varve.pools().rescan("p", RescanSpec.REFUSE);
    bed.varve.disks().delete(at("c1"), true, Duration.ZERO);
    assertThat(bed.varve.upkeep().doctor("p", DoctorSpec.LOOK).ailments()).isEmpty();
  }

  @Test
  void doctorNamesWhatStillDependsOnALostRetiredLayer() throws IOException {
    bed.varve.snapshots().revertAndDiscard(at("d@s2"));
    snapshot("d", "s3");
    bed.varve.snapshots().revertAndDiscard(at("d@s1"));
    Path file = bed.varve.snapshots().show(at("d@s2")).file();
    bed.varve.snapshots().delete(List.of(at("d@s2")), Duration.ZERO);
    Files.delete(file);
    bed.varve.pools().rescan("p", RescanSpec.REFUSE);

    assertThat(bed.varve.upkeep().doctor("p", DoctorSpec.LOOK).ailments())
        .hasSize(2)
        .allMatch(each -> each.cure().endsWith("varve snapshot delete p/d@s3."));
    bed.varve.snapshots().delete(List.of(at("d@s3")), Duration.ZERO);
    assertThat(bed.varve.upkeep().doctor("p", DoctorSpec.LOOK).ailments()).isEmpty();
  }

  @Test
  void metadataThatPredatesAMissingSnapshotKeepsItsBackingFile() throws IOException {
    Path file = bed.varve.disks().path(at("c2"));
    byte[] old = Files.readAllBytes(bed.books());
    snapshot("c2", "later");
    Files.write(bed.books(), old);
    Path away = Files.move(file, root.resolve("away"));
    bed.varve.pools().rescan("p", RescanSpec.REFUSE);
    for (String disk : List.of("c1", "d")) {
      bed.varve.disks().delete(at(disk), true, Duration.ZERO);
    }

    Files.move(away, file);
    assertThat(bed.varve.pools().rescan("p", RescanSpec.REFUSE).findings()).isEmpty();
    assertThat(bed.read("c2@later", 0)).isEqualTo(1);
  }

  @Test
  void namesTheDisksAndSnapshotsThatItDrops() throws IOException {
    Files.delete(bed.varve.disks().path(at("c2")));
    Files.delete(bed.varve.snapshots().show(at("d@s2")).file());
    List<String> warnings = new ArrayList<>();
    try (Varve varve = bed.warningTo(warnings)) {
      varve.pools().rescan("p", RescanSpec.REFUSE);
    }
    assertThat(warnings).singleElement().asString().contains("c2", "d@s2").doesNotContain("c1");
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void aDroppedFileReturnsWhileItsBackingFileIsIntact(boolean retired) throws IOException {
    Path file = bed.varve.disks().path(at("c2"));
    Path away = Files.move(file, root.resolve("away"));
    bed.varve.pools().rescan("p", RescanSpec.REFUSE);
    if (retired) {
      bed.varve.snapshots().delete(List.of(at("d@s1")), Duration.ZERO);
    }

    Files.move(away, file);
    assertThat(bed.varve.pools().rescan("p", RescanSpec.REFUSE).disks()).isEqualTo(3);
    assertThat(bed.read("c2", 0)).isEqualTo(1);
  }

  @Test
  void namesADroppedDiskOfWhichOnlyRetiredLayersAreLeft() throws IOException {
    bed.varve.snapshots().delete(List.of(at("d@s1"), at("d@s2")), Duration.ZERO);
    Files.delete(bed.varve.disks().path(at("d")));
    List<String> warnings = new ArrayList<>();
    try (Varve varve = bed.warningTo(warnings)) {
      assertThat(varve.pools().rescan("p", RescanSpec.REFUSE).disks()).isEqualTo(2);
    }
    assertThat(warnings).singleElement().asString().contains("missing: d.");
  }

  @Test
  void deletingASnapshotWhoseFileIsMissingDoesNotBlockItsFamily() throws IOException {
    Files.delete(bed.varve.snapshots().show(at("c1@inside")).file());
    bed.varve.snapshots().delete(List.of(at("c1@inside")), Duration.ofDays(1));
    assertThat(bed.varve.pools().collect("p", true).notes())
        .anyMatch(note -> note.endsWith("varve doctor p"));
    snapshot("c2", "next");
    assertThat(bed.read("c2@next", 0)).isEqualTo(1);
  }

  /// Carries out a command that `doctor` has suggested.
  private void follow(String cure) {
    List<String> words = List.of(cure.replaceAll(".*varve |\\.$", "").split(" "));
    Duration grace = words.contains("--grace") ? Duration.ZERO : Duration.ofDays(1);
    switch (words.get(0) + " " + words.get(1)) {
      case "snapshot revert" ->
          bed.varve.snapshots().revertAndDiscard(DiskAddress.parse(words.get(2)));
      case "snapshot delete" ->
          bed.varve.snapshots().delete(List.of(DiskAddress.parse(words.get(2))), grace);
      case "disk delete" -> bed.varve.disks().delete(DiskAddress.parse(words.get(2)), true, grace);
      case "pool collect" -> bed.varve.pools().collect("p", words.contains("--now"));
      case "pool rescan" -> bed.varve.pools().rescan("p", RescanSpec.REFUSE);
      default -> throw new AssertionError(cure);
    }
  }

  @ParameterizedTest
  @CsvSource({"d@s1,", "d@s2,", "c1@inside,", "c1,", "c2,", "c1@inside,c1"})
  void theFixesForALostFileLeadToACleanPool(String lost, @Nullable String deleted)
      throws IOException {
    bed.varve.pools().setUndelete("p", Duration.ofDays(1));
    Path file =
        lost.contains("@")
            ? bed.varve.snapshots().show(at(lost)).file()
            : bed.varve.disks().path(at(lost));
    if (deleted != null) {
      bed.varve.disks().delete(at(deleted), true, Duration.ofDays(1));
    }
    Files.delete(file);
    for (int step = 0; ; step++) {
      var found = bed.varve.upkeep().doctor("p", DoctorSpec.LOOK).ailments();
      if (found.isEmpty()) {
        return;
      }
      assertThat(step).as("%s", found).isLessThan(6);
      follow(found.getFirst().cure());
    }
  }

  @Test
  void aFolderThatIsNoPoolLeadsToTheCommandThatWorks() throws IOException {
    Path folder = Files.createDirectory(root.resolve("san"));
    assertThat(cureOfRescan(folder)).endsWith(": varve pool create san " + folder + ".");
    Files.createFile(folder.resolve("x.qcow2"));
    assertThat(cureOfRescan(folder))
        .endsWith(": varve pool create san " + folder + " --kind external.");
    bed.varve.pools().create(PoolSpec.external("san", folder));
    assertThat(cureOfRescan(folder)).endsWith(": varve pool rescan san.");
  }

  private String cureOfRescan(Path folder) {
    return catchThrowableOfType(VarveException.class, () -> bed.varve.pools().rescan(folder))
        .cure();
  }

  @Test
  void aCopyOfAnExternalPoolsImageIsNamedAndCanBeRegistered() throws IOException {
    Path folder = Files.createDirectory(root.resolve("san"));
    bed.varve.pools().create(PoolSpec.external("san", folder));
    bed.varve.disks().create("san", "db", DiskSpec.of(4 * MIB));
    Path copies = Files.createDirectory(root.resolve("copies"));
    Path copy = copies.resolve("db.qcow2");
    Files.copy(bed.varve.disks().show(at("san/db")).file(), copy);
    bed.varve.pools().create(PoolSpec.external("usb", copies));
    RescanReport report = bed.varve.pools().rescan("usb", RescanSpec.REFUSE);
    assertThat(report.disks()).isZero();
    assertThat(report.findings())
        .singleElement()
        .satisfies(found -> {
          assertThat(found.problem()).isEqualTo("it is a copy of disk san/db");
          assertThat(found.cure()).contains("varve disk register usb/NAME " + copy);
        });
    bed.varve.disks().register("usb", "db", copy);
    assertThat(bed.varve.pools().rescan("usb", RescanSpec.REFUSE).disks()).isEqualTo(1);
  }

  @Test
  void isTheSameTwice() {
    loseTheCatalog();
    RescanReport again = bed.varve.pools().rescan(POOL, RescanSpec.REFUSE);
    assertThat(again.findings()).isEmpty();
    assertThat(again.disks()).isEqualTo(3);
  }

  @Test
  void keepsCountersOfDisksThatAreStillThere() {
    long before = bed.varve.data().io(at("d")).guest().writeBytes();
    bed.varve.pools().rescan(POOL, RescanSpec.REFUSE);
    assertThat(bed.varve.data().io(at("d")).guest().writeBytes()).isEqualTo(before).isPositive();
  }

  @Test
  void reportsWhatDoesNotFit() throws IOException {
    Path layers = bed.folder.resolve("layers");
    Files.writeString(layers.resolve("notes.txt"), "hello");
    Files.writeString(layers.resolve("x.qcow2.new"), "half");
    Files.writeString(layers.resolve("00000000-0000-0000-0000-000000000000.qcow2"), "garbage");
    Path clone = bed.varve.disks().show(at("c2")).file();
    Files.copy(clone, layers.resolve("copy.qcow2"));
    RescanReport report = loseTheCatalog();
    assertThat(report.findings())
        .extracting(f -> f.file().getFileName().toString())
        .contains(
            "notes.txt", "x.qcow2.new", "00000000-0000-0000-0000-000000000000.qcow2", "copy.qcow2");
    assertThat(report.findings()).allMatch(f -> !f.cure().isBlank());
    assertThat(report.disks()).isEqualTo(3);
  }

  @Test
  void reportsAMissingBaseAndKeepsTheRest() throws IOException {
    Path base = bed.varve.snapshots().show(at("d@s1")).file();
    Path away = Files.move(base, root.resolve("away"));
    RescanReport report = loseTheCatalog();
    assertThat(report.findings()).extracting(Finding::problem).anyMatch(p -> p.contains("missing"));
    assertThat(bed.varve.disks().show(at("d")).problem()).contains("missing");
    Files.move(away, base);
    assertThat(bed.varve.pools().rescan(POOL, RescanSpec.REFUSE).findings()).isEmpty();
    assertThat(bed.read("d", 0)).isEqualTo(1);
  }

  @Test
  void bringsADiskWithoutAnActiveLayerBackByARevert() throws IOException {
    Files.delete(bed.varve.disks().show(at("d")).file());
    RescanReport report = loseTheCatalog();
    assertThat(report.findings()).hasSize(1);
    assertThat(bed.varve.disks().show(at("d")).problem()).isNotNull();
    assertThat(bed.varve.disks().list(null)).hasSize(3);
    bed.varve.snapshots().revertAndDiscard(at("d@s2"));
    assertThat(bed.read("d", 0)).isEqualTo(2);
  }

  @Test
  void isRefusedForAFolderThatIsNoPool() throws IOException {
    Path other = Files.createDirectory(root.resolve("other"));
    assertThatThrownBy(() -> bed.varve.pools().rescan(other))
        .isInstanceOf(InvalidRequestException.class)
        .hasMessageContaining("not a pool");
  }

  @Test
  void nothingIsBuiltOnALayerThatIsMissing() throws IOException {
    Files.delete(bed.varve.snapshots().show(at("d@s1")).file());
    assertThatThrownBy(() -> bed.varve.snapshots().create(at("d"), "more", SnapshotKindChoice.AUTO))
        .isInstanceOf(DamagedException.class)
        .hasMessageContaining("is missing");
    assertThatThrownBy(() -> bed.varve.snapshots().revertAndDiscard(at("d@s2")))
        .isInstanceOf(DamagedException.class);
    assertThatThrownBy(() -> bed.varve.clones().fast(at("d@s2"), "c"))
        .isInstanceOf(DamagedException.class);
  }

  /// The books come from a copy that was made before.
  @Test
  void booksThatAreBehindNeitherReadNorDeleteWhatWasFrozenSince() throws Exception {
    byte[] before = Files.readAllBytes(bed.books());
    snapshot("c2", "since");
    bed.write("c2", 0, 9, BLOCK);
    Files.write(bed.books(), before);
    assertThatThrownBy(() -> bed.read("c2", 0))
        .isInstanceOf(DamagedException.class)
        .hasMessageContaining("frozen");
    assertThatThrownBy(() -> bed.varve.disks().delete(at("c2"), true))
        .isInstanceOf(DamagedException.class)
        .hasMessageContaining("frozen");
    assertThatThrownBy(() -> bed.write("c2", 0, 8, BLOCK))
        .isInstanceOf(DamagedException.class)
        .hasMessageContaining("frozen");
    bed.varve.pools().rescan(bed.folder);
    assertThat(bed.read("c2", 0)).isEqualTo(9);
    assertThat(bed.varve.upkeep().doctor(POOL, DoctorSpec.LOOK).ailments()).isEmpty();
  }

  @Test
  void aLayerThatLostItsTablesIsNotReadAsAnEmptyOne() throws IOException {
    cutTo(bed.varve.snapshots().show(at("d@s1")).file(), 2 * BLOCK);
    assertThatThrownBy(() -> bed.read("d", 0))
        .isInstanceOf(DamagedException.class)
        .hasMessageContaining("truncated");
    assertThat(bed.varve.disks().show(at("d")).problem()).contains("truncated");
    assertThat(bed.varve.disks().list(POOL))
        .anySatisfy(disk -> assertThat(disk.problem()).contains("truncated"));
  }

  @Test
  void aLayerThatLostItsTailIsNeitherReadNorMerged() throws IOException {
    Path file = bed.varve.snapshots().show(at("d@s2")).file();
    cutTo(file, 5 * BLOCK);
    assertThatThrownBy(() -> bed.read("d@s2", 0))
        .isInstanceOf(DamagedException.class)
        .hasMessageContaining("truncated");
    bed.varve.snapshots().revertAndDiscard(at("d@s2"));
    bed.varve.snapshots().delete(at("d@s2"));
    assertThat(bed.runJobs()).allMatch(job -> job.state() == JobState.FAILED).hasSize(1);
    assertThat(file).exists();
  }

  private static void cutTo(Path file, long length) throws IOException {
    assertThat(file.toFile().setWritable(true)).isTrue();
    try (FileChannel channel = FileChannel.open(file, StandardOpenOption.WRITE)) {
      channel.truncate(length);
    }
  }

  @Test
  void aLayerReplacedByAnotherOneIsNeitherReadNorMerged() throws IOException {
    Path right = bed.varve.snapshots().show(at("d@s2")).file();
    Path other = bed.varve.disks().show(at("c2")).file();
    bed.varve.snapshots().revertAndDiscard(at("d@s2"));
    Files.copy(other, right, StandardCopyOption.REPLACE_EXISTING);
    assertThatThrownBy(() -> bed.read("d", 0))
        .isInstanceOf(DamagedException.class)
        .hasMessageContaining("a different layer");
    assertThatThrownBy(() -> bed.varve.snapshots().delete(at("d@s2")))
        .isInstanceOf(DamagedException.class);
    assertThat(right).exists();
  }

  @Test
  void refusesACopyOfAPoolThatIsStillThere() throws Exception {
    Path copy = root.resolve("copy");
    assertThat(
            new ProcessBuilder("cp", "-a", bed.folder.toString(), copy.toString())
                .start()
                .waitFor())
        .isZero();
    assertThatThrownBy(() -> bed.varve.pools().rescan(copy))
        .isInstanceOf(AlreadyExistsException.class)
        .hasMessageContaining("is a copy of pool");
    assertThat(bed.varve.disks().show(at("d")).file()).startsWith(bed.folder.toRealPath());
  }

  @Test
  void movesWithItsFolder() throws IOException {
    Path moved = Files.move(bed.folder, root.resolve("elsewhere"));
    bed.close();
    bed = new TestBed(root, new MemoryCatalog(), StepHook.NONE);
    bed.varve.pools().rescan(moved);
    assertThat(bed.read("c1", 0)).isEqualTo(4);
    assertThat(bed.read("c1@inside", 0)).isEqualTo(4);
    assertThat(bed.read("d@s2", 0)).isEqualTo(2);
  }

  @Test
  void jobsThatWaitAreDoneAfterARescan() {
    for (String name : List.of("one", "two", "three")) {
      bed.write("d", 0, 1, BLOCK);
      bed.varve.snapshots().create(at("d"), name, SnapshotKindChoice.AUTO);
    }
    bed.varve.snapshots().delete(at("d@two"));
    int before = bed.layerFiles().size();
    bed.varve.pools().rescan("p", RescanSpec.REFUSE);

    assertThat(bed.runJobs()).extracting(JobView::state).containsExactly(JobState.DONE);
    assertThat(bed.layerFiles()).hasSize(before - 1);
  }
}
