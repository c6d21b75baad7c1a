// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.POOL;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;

import io.varve.engine.integrity.ScrubSpec;
import io.varve.engine.internal.store.metadata.MemoryCatalog;
import io.varve.engine.model.DoctorReport;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.RescanSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.view.Internals;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// Files of a backup, or files that were missing for a while, meet a pool that has gone on.
final class MixedAgesTest {
  private static final int BLOCKS = 4;

  @TempDir Path root;
  private TestBed bed;
  private Path backup;

  @BeforeEach
  void backUp() throws IOException {
    bed = new TestBed(root).withPool().withDisk("d", BLOCKS * BLOCK);
    bed.write("d", 0, 1, BLOCKS * BLOCK);
    take("d", "base");
    bed.write("d", BLOCK, 2, BLOCK);
    backup = root.resolve("backup");
    MixedCopiesTest.copy(bed.folder, backup);
  }

  @AfterEach
  void close() {
    bed.close();
  }

  private void take(String disk, String name) {
    bed.varve.snapshots().create(at(disk), name, SnapshotKindChoice.AUTO);
  }

  /// Returns the file that was active at the backup.
  private Path goOn() {
    Path file = bed.varve.disks().path(at("d"));
    bed.write("d", 2 * BLOCK, 3, BLOCK);
    take("d", "later");
    bed.write("d", 3 * BLOCK, 4, BLOCK);
    return file;
  }

  private void restore(Path file) throws IOException {
    MixedCopiesTest.put(backup.resolve(bed.folder.relativize(file)), file);
  }

  private List<Integer> blocks(String source) {
    byte[] all = bed.readAll(source);
    return List.of((int) all[0], (int) all[BLOCK], (int) all[2 * BLOCK], (int) all[3 * BLOCK]);
  }

  private List<String> choices() {
    return RescanChoices.of(() -> bed.varve.pools().rescan(bed.folder));
  }

  private List<DoctorReport.Kind> doctor(boolean fix) {
    return bed.varve.upkeep().doctor(POOL, new DoctorSpec(fix, false)).ailments().stream()
        .filter(each -> !each.mended())
        .map(DoctorReport.Ailment::kind)
        .toList();
  }

  private static void assertRefused(Runnable operation) {
    assertThatExceptionOfType(VarveException.class)
        .isThrownBy(operation::run)
        .satisfies(e -> assertThat(e.cure()).contains("varve pool rescan p"));
  }

  @ParameterizedTest
  @ValueSource(strings = {"old log", "new log", "no log", "new home"})
  void anOldActiveLayerIsNoBackingFile(String metadata) throws IOException {
    Path file = goOn();
    Internals.of(bed.varve).integrity().update(ScrubSpec.of(POOL));
    restore(file);
    switch (metadata) {
      case "old log" -> restore(bed.books());
      case "new log" -> assertRefused(() -> bed.readAll("d"));
      default -> Files.delete(bed.books());
    }
    if (metadata.equals("new home")) {
      bed.close();
      Files.move(root.resolve("home"), root.resolve("lost"));
      bed = new TestBed(root, new MemoryCatalog(), StepHook.NONE);
    }

    List<String> choices = choices();
    assertThat(doctor(true)).containsExactly(DoctorReport.Kind.MIXED_FILES);
    assertThat(choices.getFirst()).isEqualTo("varve pool rescan p --set-aside");
    RescanChoices.run(bed.varve, choices.getFirst());

    assertThat(blocks("d")).containsExactly(1, 2, 1, 1);
    assertThat(TestBed.files(bed.folder.resolve("set-aside"))).hasSize(1);
    assertThat(doctor(false)).isEmpty();
    take("d", "again");
    assertThat(Internals.of(bed.varve).integrity().scrub(ScrubSpec.of(POOL)).damage()).isEmpty();
    assertThat(Internals.of(bed.varve).integrity().scrub(ScrubSpec.of(POOL)).damage()).isEmpty();
  }

  @Test
  void aRefusedDiskWorksAgainWithTheRightFile() throws IOException {
    bed.withDisk("other", BLOCK);
    Path file = goOn();
    Path right = Files.copy(file, root.resolve("right"));
    restore(file);
    restore(bed.books());

    assertThat(choices()).hasSize(2);
    assertThat(bed.read("other", 0)).isZero();
    assertThat(bed.varve.disks().show(at("d")).problem()).contains("pool rescan");
    assertRefused(() -> bed.readAll("d"));
    assertRefused(() -> bed.varve.disks().path(at("d")));
    assertRefused(() -> take("d", "more"));
    assertRefused(() -> bed.varve.disks().delete(at("d"), true, Duration.ZERO));

    MixedCopiesTest.put(right, file);
    assertThat(doctor(true)).isEmpty();
    assertThat(blocks("d")).containsExactly(1, 2, 3, 4);
  }

  @Test
  void anAcceptedMixIsListedAndItsChecksumsShowTheGap() throws IOException {
    Path file = goOn();
    Internals.of(bed.varve).integrity().update(ScrubSpec.of(POOL));
    restore(file);

    RescanChoices.run(bed.varve, choices().getLast());

    assertThat(blocks("d")).containsExactly(1, 2, 1, 4);
    assertThat(choices()).isEmpty();
    assertThat(Internals.of(bed.varve).integrity().scrub(ScrubSpec.of(POOL)).damage()).hasSize(1);
  }

  @Test
  void aFileThatWasSetAsideDoesNotFitALaterSnapshotOfItsBackingFile() throws IOException {
    Path file = goOn();
    Path newest = bed.varve.disks().path(at("d"));
    restore(file);
    restore(bed.books());
    RescanChoices.run(bed.varve, choices().getFirst());
    bed.passes(Duration.ofDays(-1));
    take("d", "again");

    Files.move(bed.folder.resolve("set-aside").resolve(newest.getFileName()), newest);

    assertThat(choices().getFirst()).endsWith("--set-aside");
    assertThat(blocks("d")).containsExactly(1, 2, 1, 1);
  }

  @ParameterizedTest
  @ValueSource(ints = {0, 1})
  void theAdministratorChoosesAmongActiveLayers(int choice) throws IOException {
    Path file = bed.varve.disks().path(at("d"));
    bed.varve.snapshots().revertAndDiscard(at("d@base"));
    bed.write("d", BLOCK, 7, BLOCK);
    restore(file);
    restore(bed.books());

    List<String> choices = choices();
    assertRefused(() -> bed.readAll("d"));
    RescanChoices.run(bed.varve, choices.get(choice));

    SnapshotView kept = bed.varve.snapshots().list(at("d")).getLast();
    assertThat(List.of(bed.read("d", BLOCK), bed.read("d@" + kept.name(), BLOCK)))
        .isEqualTo(choice == 0 ? List.of(2, 7) : List.of(7, 2));
  }

  @Test
  void anOutdatedActiveLayerIsNotTakenSilently() throws IOException {
    Path file = goOn();
    Files.delete(bed.varve.disks().path(at("d")));
    restore(file);

    assertThat(choices()).singleElement().asString().contains("--active");
    RescanChoices.run(bed.varve, choices().getFirst());
    assertThat(blocks("d")).containsExactly(1, 2, 1, 1);
  }

  @Test
  void aChoiceOfNoSuchLayerIsRefused() {
    Set<UUID> unknown = Set.of(new UUID(1, 1));
    for (RescanSpec spec :
        List.of(
            new RescanSpec(false, unknown, Set.of()), new RescanSpec(false, Set.of(), unknown))) {
      assertThatExceptionOfType(InvalidRequestException.class)
          .isThrownBy(() -> bed.varve.pools().rescan(POOL, spec));
    }
  }

  /// Frees block 0 of the template, which only `late` would read.
  private void compactTemplate() {
    bed.varve.clones().fast(at("d@base"), "other");
    bed.write("d", 0, 5, BLOCK);
    bed.write("other", 0, 6, BLOCK);
    bed.varve.snapshots().delete(List.of(at("d@base")), Duration.ZERO);
    bed.varve.pools().compact(POOL, false);
    bed.runJobs();
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void aDroppedCloneReturnsOnlyWithItsData(boolean needsFreedBlock) throws IOException {
    Internals.of(bed.varve).integrity().update(ScrubSpec.of(POOL));
    bed.varve.clones().fast(at("d@base"), "late");
    bed.write("late", needsFreedBlock ? BLOCK : 0, 9, BLOCK);
    Path file = bed.varve.disks().path(at("late"));
    Path away = Files.move(file, root.resolve("away"));
    bed.varve.pools().rescan(POOL, RescanSpec.REFUSE);
    compactTemplate();
    Files.move(away, file);

    List<String> choices = choices();

    assertThat(blocks("other")).containsExactly(6, 1, 1, 1);
    if (needsFreedBlock) {
      assertThat(bed.varve.disks().list(POOL)).hasSize(2);
      RescanChoices.run(bed.varve, choices.getLast());
      assertThat(doctor(false)).containsExactly(DoctorReport.Kind.CHECKSUM);
    } else {
      assertThat(choices).isEmpty();
      assertThat(blocks("late")).containsExactly(9, 1, 1, 1);
    }
  }

  /// Earlier releases recorded nothing.
  @Test
  void aDroppedCloneDoesNotReturnToFreedBlocksWithoutChecksums() throws IOException {
    bed.varve.clones().fast(at("d@base"), "late");
    Path file = bed.varve.disks().path(at("late"));
    Path away = Files.move(file, root.resolve("away"));
    bed.varve.pools().rescan(POOL, RescanSpec.REFUSE);
    compactTemplate();
    for (Path checksums : TestBed.files(bed.folder.resolve("checksums"))) {
      Files.delete(checksums);
    }
    Files.move(away, file);

    RescanChoices.run(bed.varve, choices().getFirst());

    assertThat(bed.varve.disks().list(POOL)).hasSize(2);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void damagedChecksumsDoNotLetACloneReturnToFreedBlocks(boolean oldLog) throws IOException {
    bed.varve.clones().fast(at("d@base"), "late");
    Path file = bed.varve.disks().path(at("late"));
    Path away = Files.copy(file, root.resolve("away"));
    Path log = Files.copy(bed.books(), root.resolve("log"));
    bed.varve.disks().delete(at("late"), false, Duration.ZERO);
    compactTemplate();
    for (Path checksums : TestBed.files(bed.folder.resolve("checksums"))) {
      Files.writeString(checksums, "damaged");
    }
    MixedCopiesTest.put(away, file);
    if (oldLog) {
      MixedCopiesTest.put(log, bed.books());
    }

    assertThat(choices()).isNotEmpty();
    RescanChoices.run(bed.varve, choices().getFirst());

    assertThat(bed.varve.disks().list(POOL)).hasSize(2);
    assertThat(blocks("other")).containsExactly(6, 1, 1, 1);
  }

  @Test
  void anOldLogDoesNotBringACompactedSnapshotBack() throws IOException {
    compactTemplate();
    restore(bed.books());

    assertRefused(() -> bed.readAll("d@base"));
    assertRefused(() -> bed.varve.clones().fast(at("d@base"), "new"));
    assertRefused(() -> bed.varve.snapshots().revertAndDiscard(at("d@base")));
    assertRefused(() -> bed.varve.snapshots().rename(at("d@base"), "new"));
    assertThat(choices()).isEmpty();
    assertThat(blocks("d")).containsExactly(5, 2, 1, 1);
  }

  @Test
  void anAcceptedLayerWithoutChecksumsLeavesNoFinding() throws IOException {
    compactTemplate();
    restore(bed.varve.disks().path(at("d")));

    RescanChoices.run(bed.varve, choices().getLast());

    assertThat(choices()).isEmpty();
    assertThat(doctor(false)).isEmpty();
  }

  @Test
  void aRescanForgetsTheHolesOfALayerThatIsASnapshotAgain() throws IOException {
    Path base = root.resolve("older");
    MixedCopiesTest.copy(bed.folder.resolve("layers"), base);
    compactTemplate();
    assertThat(bed.folder.resolve("checksums")).isDirectoryContaining("glob:**.freed");
    for (Path file : TestBed.files(base)) {
      MixedCopiesTest.put(file, bed.folder.resolve("layers").resolve(file.getFileName()));
    }

    assertThat(choices()).isEmpty();

    assertThat(bed.folder.resolve("checksums")).isDirectoryNotContaining("glob:**.freed");
  }

  /// The metadata agrees with every header.
  @ParameterizedTest
  @ValueSource(strings = {"never", "before", "after"})
  void anOldActiveLayerDoesNotReadWhatACompactionHasFreed(String checksums) throws IOException {
    if (checksums.equals("before")) {
      Internals.of(bed.varve).integrity().update(ScrubSpec.of(POOL));
    }
    compactTemplate();
    if (checksums.equals("after")) {
      Internals.of(bed.varve).integrity().update(ScrubSpec.of(POOL));
    }
    restore(bed.varve.disks().path(at("d")));

    assertThat(doctor(false)).containsExactly(DoctorReport.Kind.MIXED_FILES);
    assertThat(choices()).isNotEmpty();
    assertRefused(() -> bed.readAll("d"));
  }

  @Test
  void aMergeDoesNotRelyOnWhatItCopiedIntoAFileThatWasRestored() throws IOException {
    bed.varve.snapshots().delete(List.of(at("d@base")), Duration.ZERO);
    Path before = root.resolve("before");
    MixedCopiesTest.copy(bed.folder.resolve("layers"), before);
    assertThat(bed.diesBefore("commit", varve -> varve.jobs().runAll(POOL))).isTrue();
    bed.changeRows(tx ->
        tx.jobs()
            .forEach(job ->
                tx.update(
                    job.withArgs(job.args().replace("cursor=0", "cursor=" + BLOCKS * BLOCK)))));
    for (Path file : TestBed.files(before)) {
      // In place, as a restore tool does, and with the time that the job has recorded.
      Path place = bed.folder.resolve("layers").resolve(file.getFileName());
      var time = Files.getLastModifiedTime(place);
      MixedCopiesTest.put(file, place);
      Files.setLastModifiedTime(place, time);
    }

    bed.varve.pools().rescan(POOL, RescanSpec.REFUSE);
    bed.runJobs();

    assertThat(bed.layerFiles()).hasSize(1);
    assertThat(blocks("d")).containsExactly(1, 2, 1, 1);
  }

  @Test
  void aReturnedNamesakeDoesNotTakeAName() throws IOException {
    bed.varve.disks().delete(at("d"), true, Duration.ZERO);
    bed.withDisk("d", BLOCKS * BLOCK);
    for (Path file : TestBed.files(backup.resolve("layers"))) {
      restore(bed.folder.resolve("layers").resolve(file.getFileName()));
    }

    assertThat(choices()).isEmpty();
    assertThat(blocks("d")).containsExactly(0, 0, 0, 0);
    assertThat(blocks("d-2")).containsExactly(1, 2, 1, 1);
  }
}
