// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.api.Role;
import io.varve.api.backup.AddRepository;
import io.varve.api.backup.BackupOperations;
import io.varve.api.backup.CreateBackups;
import io.varve.api.backup.DeleteBackup;
import io.varve.api.backup.StoredBackup;
import io.varve.api.system.AttentionItem;
import io.varve.api.system.FindingCode;
import io.varve.ops.OpsBed;
import io.varve.ops.copy.DestinationLosses;
import io.varve.ops.io.Folders;
import io.varve.ops.repository.SelectedBackup;
import io.varve.testkit.Restic;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// What a repository loses is reported, and uploaded again so that a new host can restore it.
@Tag("slow")
class RepositoryLossTest {
  /// Retention would spare the backups of snapshots with other names.
  private static final String MONDAY = "copy-2027-01-04-020000";

  private static final String TUESDAY = "copy-2027-01-05-020000";

  @TempDir Path folder;
  private Path directory;
  private BackupBed bed;
  private Restic restic;

  @BeforeEach
  void backUpTwice() throws IOException {
    directory = folder.resolve("repository");
    restic = new Restic(directory.toString());
    bed = new BackupBed(folder.resolve("a"));
    bed.add(directory);
    bed.createDisk("shop", 1 << 20);
    for (String name : List.of(MONDAY, TUESDAY)) {
      bed.write("shop", 0, 1 << 16);
      bed.snapshot("shop", name);
      bed.backUp("shop", null, null, true);
    }
  }

  @AfterEach
  void close() {
    bed.close();
  }

  private static List<Path> files(Path root) throws IOException {
    try (Stream<Path> files = Files.walk(root)) {
      return files.filter(Files::isRegularFile).toList();
    }
  }

  private void damage(String kind) throws IOException {
    for (Path file : files(directory.resolve(kind))) {
      byte[] bytes = Files.readAllBytes(file);
      bytes[40] ^= 1;
      Files.write(file, bytes);
    }
  }

  private Map<String, String> failedChecks() {
    return bed.status().attention().stream()
        .filter(item -> item.code() == FindingCode.BACKUP_DAMAGED)
        .collect(Collectors.toMap(AttentionItem::subject, AttentionItem::message));
  }

  private BackupBed newHost() throws IOException {
    BackupBed other = new BackupBed(folder.resolve("b"));
    other.add(directory);
    return other;
  }

  private void assertNewHostRestores() throws IOException {
    try (BackupBed other = newHost()) {
      other.restore("shop", null, null, false, null);
      assertThat(other.content("shop")).isEqualTo(bed.content("shop"));
    }
  }

  @ParameterizedTest
  @ValueSource(strings = {"data", "index", "data snapshots"})
  void anIdleUpkeepRepairsALossThatStaysUntilItIsAccepted(String kinds) throws IOException {
    for (String kind : kinds.split(" ", -1)) {
      for (Path file : files(directory.resolve(kind))) {
        Files.delete(file);
      }
    }
    if (!kinds.contains("snapshots")) {
      bed.upkeep();
      assertThat(bed.losses()).as("the packs are listed only once a day").isEmpty();
      bed.offset = Duration.ofDays(1);
    }

    bed.upkeep();
    assertNewHostRestores();
    bed.upkeep();
    assertThat(bed.losses())
        .singleElement()
        .satisfies(loss -> {
          assertThat(loss.destination()).isEqualTo(BackupBed.PLACE);
          assertThat(loss.disks()).containsExactly("main/shop");
          assertThat(loss.description()).contains("shop@" + MONDAY, "shop@" + TUESDAY);
        });
    assertThat(DestinationLosses.list(bed.ops.contextOf(OpsBed.token(Role.OPERATOR, "main"))))
        .isEmpty();

    List<Path> before = files(directory);
    bed.acceptLoss();
    assertThat(bed.upkeep().ok()).isTrue();
    assertThat(bed.losses()).isEmpty();
    assertThat(failedChecks()).isEmpty();
    assertThat(files(directory)).hasSameElementsAs(before);
  }

  @Test
  void resticForgetIsALossAndADamagedRecordOfItIsAnError() throws IOException {
    restic.run("forget", "--keep-last", "1").ok();
    bed.upkeep();
    assertThat(bed.losses())
        .extracting(DestinationLosses.Loss::description)
        .containsExactly("the backup shop@" + MONDAY + " was missing");

    for (Path file : files(bed.folder.resolve("home/repository-inventory"))) {
      Files.writeString(file, "{");
    }
    assertThatThrownBy(bed::losses).hasMessageContaining("is damaged");
  }

  @Test
  void backupsFromBeforeTheInventoryAreWatchedToo() throws IOException {
    for (Path file : files(bed.folder.resolve("home/repository-inventory"))) {
      Files.delete(file);
    }
    bed.upkeep();
    restic.run("forget", "--keep-last", "1").ok();
    bed.write("shop", 0, 512);
    assertThat(bed.backUp("shop", "1", null, false).expired()).hasSize(1);
    bed.upkeep();
    assertThat(bed.losses())
        .extracting(DestinationLosses.Loss::description)
        .containsExactly("the backup shop@" + MONDAY + " was missing");
  }

  @Test
  void retentionDeletesOnAnyHostTagsAndPrunesAreNoLoss() throws IOException {
    try (BackupBed other = newHost()) {
      other.ops.call(BackupOperations.DELETE, new DeleteBackup(BackupBed.REPO, "shop", MONDAY));
    }
    restic.run("check").ok();
    bed.write("shop", 0, 512);
    assertThat(bed.backUp("shop", "1", null, false).expired()).hasSize(1);
    restic.run("tag", "--add", "checked").ok();
    restic.run("prune", "--max-unused", "0").ok();
    bed.offset = Duration.ofDays(1);

    assertThat(bed.upkeep().ok()).isTrue();
    assertThat(bed.losses()).isEmpty();
    assertThat(directory.resolve("varve-deleted")).isEmptyDirectory();
  }

  @Test
  void aReplacedKeyIsReportedAndStaysRevoked() throws IOException {
    Path password = Files.writeString(folder.resolve("password"), "another");
    restic.run("key", "passwd", "--new-password-file", password.toString()).ok();
    bed.upkeep();
    assertThat(bed.losses()).singleElement().asString().contains("its password");
    assertThat(bed.check(false).ok()).isFalse();

    bed.acceptLoss();
    assertThat(bed.check(false).problems()).isEmpty();
    assertThat(files(directory.resolve("keys"))).hasSize(1);
  }

  @ParameterizedTest
  @ValueSource(strings = {"keys", "index", "snapshots"})
  void damageThatOnlyANewHostWouldMeetIsFoundAndRepaired(String kind) throws IOException {
    damage(kind);
    assertThatThrownBy(() ->
            SelectedBackup.selectForTest(
                bed.ops.contextOf(OpsBed.ADMIN), BackupBed.REPO, "shop", null))
        .hasMessageContaining("damaged");
    assertThat(failedChecks()).containsOnlyKeys(BackupBed.REPO);
    assertThat(bed.check(false).ok()).isFalse();

    bed.upkeep();
    assertNewHostRestores();
    assertThat(bed.check(true).problems()).isEmpty();
    assertThat(failedChecks()).isEmpty();
    assertThat(bed.losses()).isEmpty();
  }

  @Test
  void damageThatARestoreFindsIsRecordedAndRepaired() throws IOException {
    for (Path pack : files(directory.resolve("data"))) {
      if (Files.size(pack) > 1 << 16) {
        Files.write(pack, new byte[(int) Files.size(pack)]);
      }
    }
    assertThatThrownBy(() -> bed.restore("shop", null, "copy", false, null))
        .hasMessageContaining("is damaged");
    assertThat(failedChecks()).containsOnlyKeys(BackupBed.REPO);

    bed.upkeep();
    assertNewHostRestores();
  }

  @Test
  void theRetentionSurvivesTheLossOfTheBackupThatSetIt() throws IOException {
    bed.backUp("shop", "2", null, false);
    bed.write("shop", 0, 512);
    Files.delete(
        directory.resolve("snapshots/" + bed.backUp("shop", "9", null, false).backup().id()));
    bed.upkeep();
    assertThat(bed.list()).hasSize(3).last().extracting(StoredBackup::keep).isEqualTo("9");

    for (StoredBackup each : bed.list()) {
      bed.ops.call(BackupOperations.DELETE, new DeleteBackup(BackupBed.REPO, "shop", each.id()));
    }
    assertThat(bed.backUp("shop").backup().keep()).isEqualTo("9");

    Folders.delete(directory);
    bed.ops.call(
        BackupOperations.ADD_REPOSITORY,
        AddRepository.of(BackupBed.REPO, directory.toString())
            .password("new")
            .recreate(true)
            .build());
    assertThat(bed.backUp("shop").backup().keep()).isEqualTo("9");
  }

  @Test
  void theConfigOfAnotherRepositoryIsNotRepaired() throws IOException {
    Folders.delete(directory);
    try (BackupBed other = newHost()) {
      assertThatThrownBy(() -> bed.backUp("shop")).hasMessageContaining("another repository");
      assertThat(other.list()).isEmpty();
    }
  }

  @Test
  void aBackupThatIsUploadedAgainIsNotCalledExpired() throws IOException {
    try (BackupBed other = newHost()) {
      other.restore("shop", null, null, false, null);
      assertThat(
              other
                  .ops
                  .call(
                      BackupOperations.CREATE,
                      new CreateBackups(
                          BackupBed.REPO, "shop", false, true, "1", null, false, null))
                  .warnings())
          .contains("deleted the expired backup shop@" + MONDAY)
          .doesNotContain("deleted the expired backup shop@" + TUESDAY)
          .anyMatch(text -> text.contains("the newer one stays"));
    }
  }
}
