// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.api.backup.AddRepository;
import io.varve.api.backup.AddRepositoryBuilder;
import io.varve.api.backup.BackupOperations;
import io.varve.api.backup.DeleteBackup;
import io.varve.api.backup.RepositoryVerification;
import io.varve.api.backup.StoredBackup;
import io.varve.api.protection.Status;
import io.varve.api.schedule.UpkeepReport;
import io.varve.api.system.AttentionItem;
import io.varve.api.system.FindingCode;
import io.varve.backup.Repositories;
import io.varve.backup.restic.FileCache;
import io.varve.backup.restic.Key;
import io.varve.backup.restic.ResticRepository;
import io.varve.backup.restic.SharedLock;
import io.varve.backup.store.DirectoryStore;
import io.varve.engine.DiskAddress;
import io.varve.image.threads.Throttle;
import io.varve.testkit.Restic;
import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// A drive rots under nightly backups, with restic as the referee.
@Tag("slow")
class ReadBackTest {
  private static final int MIB = 1 << 20;
  private static final int CHUNK = 256 << 10;

  @TempDir Path folder;
  private Path directory;
  private BackupBed bed;
  private Restic restic;

  /// The pack with the first 2 MiB of `shop`.
  private Path pack;

  @BeforeEach
  void backUpTwoDisks() throws IOException {
    directory = folder.resolve("repository");
    restic = new Restic(directory.toString());
    bed = new BackupBed(folder.resolve("a"));
    bed.add(directory);
    for (String disk : List.of("shop", "mail")) {
      bed.createDisk(disk, 4 * MIB);
      bed.write(disk, 0, disk.equals("shop") ? 2 * MIB : MIB);
      bed.snapshot(disk, "monday");
      bed.backUp(disk, "all", null, true);
    }
    try (Stream<Path> files = Files.walk(directory.resolve("data"))) {
      pack = files.max(Comparator.comparingLong(file -> file.toFile().length())).orElseThrow();
    }
    assertThat(bed.upkeep().ok()).isTrue();
  }

  @AfterEach
  void close() {
    bed.close();
  }

  private void flip(long offset) throws IOException {
    byte[] content = Files.readAllBytes(pack);
    content[Math.toIntExact(offset)] ^= 1;
    Files.write(pack, content);
  }

  private void damageChunk(int chunk) throws IOException {
    flip((long) chunk * CHUNK + 1000);
  }

  private UpkeepReport after(Duration time) {
    bed.offset = bed.offset.plus(time);
    return bed.upkeep();
  }

  private RepositoryVerification verification() {
    return bed.status().verifications().getFirst();
  }

  private void assertResticRestoresAllAfterAPrune() throws IOException {
    restic.run("prune", "--max-unused", "0").ok();
    restic.run("check", "--read-data").ok();
    for (StoredBackup backup : bed.list()) {
      assertThat(bed.dumped(restic, backup))
          .isEqualTo(bed.content(backup.name() + "@" + backup.snapshot()));
    }
  }

  @Test
  void damageIsFoundWithinThirtyNightsAndHealsInTheSameUpkeep() throws IOException {
    bed.write("shop", 3 * MIB, CHUNK);
    bed.snapshot("shop", "tuesday");
    assertThat(bed.upkeep().ok()).isTrue();
    assertThat(verification().last()).isNull();
    damageChunk(1);

    List<UpkeepReport> failed = new ArrayList<>();
    for (int night = 0; night < 30; night++) {
      Stream.of(after(Duration.ofDays(1))).filter(each -> !each.ok()).forEach(failed::add);
    }

    assertThat(failed).singleElement().asString().contains("found and repaired");
    assertThat(pack).doesNotExist();
    assertThat(bed.status().ok()).isTrue();
    assertThat(bed.losses()).isEmpty();
    assertThat(verification().allSince()).isNotNull();
    assertThat(verification().last()).isAfter(Instant.now().plus(Duration.ofDays(29)));
    assertResticRestoresAllAfterAPrune();
  }

  @Test
  void aBackupThatCannotHealStaysNamedUntilItIsDeleted() throws IOException {
    bed.write("shop", CHUNK, CHUNK);
    bed.snapshot("shop", "tuesday");
    assertThat(bed.upkeep().ok()).isTrue();
    deleteMonday();
    damageChunk(1);
    damageChunk(2);

    assertThat(after(Duration.ofDays(40)).ok()).isFalse();

    assertThat(verification().damaged()).containsExactly("shop@monday");
    assertThat(bed.status().attention())
        .filteredOn(AttentionItem::urgent)
        .singleElement()
        .matches(item -> item.code() == FindingCode.BACKUP_DAMAGED)
        .matches(item -> item.message().startsWith("1 backup cannot be restored: shop@monday"));
    bed.restore("shop", "tuesday", "healed", false, null);
    assertThat(bed.content("healed")).isEqualTo(bed.content("shop@tuesday"));

    bed.ops.call(BackupOperations.DELETE, new DeleteBackup(BackupBed.REPO, "shop", "monday"));
    assertThat(bed.status().attention()).noneMatch(it -> it.code() == FindingCode.BACKUP_DAMAGED);
    assertThat(bed.upkeep().ok()).isTrue();
    assertThat(bed.status().ok()).isTrue();
    assertResticRestoresAllAfterAPrune();
  }

  private void deleteMonday() {
    bed.ops.varve().snapshots().delete(DiskAddress.parse("main/shop@monday"));
  }

  @Test
  void anEarlierBackupHealsFromItsOwnSnapshot() throws IOException {
    bed.write("shop", 0, 2 * MIB);
    bed.snapshot("shop", "tuesday");
    assertThat(bed.upkeep().ok()).isTrue();
    damageChunk(1);
    assertThat(bed.check(true).ok()).isFalse();

    assertThat(bed.upkeep().ok()).isTrue();

    assertThat(bed.status().ok()).isTrue();
    assertResticRestoresAllAfterAPrune();
  }

  @Test
  void theStatusFailsWhileAPruneCouldKeepADamagedCopy() throws IOException {
    damageChunk(1);
    assertThat(bed.check(true).ok()).isFalse();
    Repositories.Entry entry = new Repositories(folder.resolve("a/home")).get(BackupBed.REPO);
    ResticRepository other =
        new ResticRepository(
            new DirectoryStore(directory, Throttle.NONE),
            Key.decode(entry.masterKey()),
            "other",
            new FileCache(null, _ -> {}));
    try (SharedLock _ = SharedLock.acquire(other, InstantSource.system(), "other", _ -> {})) {
      assertThat(bed.upkeep().ok()).isFalse();
      assertThat(bed.check(true).problems()).singleElement().asString().contains("a prune");
      assertThat(bed.status().ok()).isFalse();
    }

    assertThat(bed.upkeep().ok()).isTrue();
    assertThat(bed.status().ok()).isTrue();
    assertResticRestoresAllAfterAPrune();
  }

  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void aDamagedIndexHidesNoDamagedPack(boolean cached) throws IOException {
    damageChunk(1);
    try (Stream<Path> files = Files.walk(cached ? directory : folder)) {
      for (Path file : files.filter(each -> each.getParent().endsWith("index")).toList()) {
        Files.write(file, new byte[(int) Files.size(file)]);
      }
    }

    assertThat(after(Duration.ofDays(40)).ok()).isFalse();

    assertThat(bed.upkeep()).matches(UpkeepReport::ok);
    if (!cached) {
      bed.acceptLoss();
    }
    assertThat(bed.status()).matches(Status::ok);
    assertResticRestoresAllAfterAPrune();
  }

  @Test
  void aFullCheckKeepsALaterBackupFromADamagedChunkThatNoneNeeded() throws IOException {
    bed.write("shop", 0, 2 * MIB);
    bed.snapshot("shop", "tuesday");
    bed.backUp("shop", null, null, true);
    bed.ops.call(BackupOperations.DELETE, new DeleteBackup(BackupBed.REPO, "shop", "monday"));
    damageChunk(1);
    assertThat(bed.check(true).ok()).isTrue();

    bed.ops.varve().snapshots().revertAndDiscard(DiskAddress.parse("main/shop@monday"));
    bed.backUp("shop", "all", null, true);

    assertResticRestoresAllAfterAPrune();
  }

  @Test
  void resticAcceptsTheRepositoryAfterAMissingPackWasStoredAgain() throws IOException {
    Files.delete(pack);
    after(Duration.ofDays(2));
    assertResticRestoresAllAfterAPrune();
  }

  @Test
  void aPruneMayFollowTheBackupThatRepairs() throws IOException {
    damageChunk(3);
    assertThat(bed.check(true).ok()).isFalse();

    bed.backUp("shop");

    assertThat(pack).doesNotExist();
    assertThat(bed.status().ok()).isTrue();
    assertResticRestoresAllAfterAPrune();
  }

  @Test
  void aDamagedHeaderIsReplacedAlthoughNoBackupNeedsIt() throws IOException {
    flip(Files.size(pack) - 10);

    UpkeepReport report = after(Duration.ofDays(40));

    assertThat(report.ok()).isFalse();
    assertThat(report.events()).anyMatch(each -> each.text().contains("found and repaired"));
    assertResticRestoresAllAfterAPrune();
  }

  @Test
  void aDriveThatReadsWrongForAWhileLosesNothing() throws IOException {
    bed.write("shop", 0, 2 * MIB);
    bed.snapshot("shop", "tuesday");
    assertThat(bed.upkeep().ok()).isTrue();
    String monday = bed.content("shop@monday");
    deleteMonday();
    damageChunk(1);
    assertThat(after(Duration.ofDays(40)).ok()).isFalse();
    assertThat(verification().damaged()).containsExactly("shop@monday");

    damageChunk(1);

    assertThat(after(Duration.ofDays(1)).ok()).isTrue();
    assertThat(bed.status().ok()).isTrue();
    bed.restore("shop", "monday", "back", false, null);
    assertThat(bed.content("back")).isEqualTo(monday);
  }

  @Test
  void itCanBeTurnedOffAndItsLagIsAdvice() throws IOException {
    AddRepositoryBuilder change = AddRepository.of(BackupBed.REPO, directory.toString());
    damageChunk(1);
    bed.offset = Duration.ofDays(40);
    assertThat(bed.status().attention()).anyMatch(item -> item.code() == FindingCode.SCRUB_OVERDUE);
    assertThatThrownBy(
            () -> bed.ops.call(BackupOperations.ADD_REPOSITORY, change.verify("2h").build()))
        .hasMessageContaining("between a day");

    bed.ops.call(BackupOperations.ADD_REPOSITORY, change.verify("none").build());
    bed.add(directory);

    assertThat(bed.upkeep().ok()).isTrue();
    assertThat(verification().period()).isNull();
    assertThat(verification().last()).isNull();
    assertThat(bed.status().attention()).noneMatch(it -> it.code() == FindingCode.SCRUB_OVERDUE);
  }

  @Test
  void packsStayOutOfThePageCache() throws IOException {
    Assumptions.assumeFalse(Files.getFileStore(pack).type().equals("tmpfs"));
    List<String> fincore = List.of("fincore", "--noheadings", "--output", "PAGES", pack.toString());
    assertThat(ToolRun.of(fincore).ok().out().strip()).as("after the backup").isEqualTo("0");
    assertThat(after(Duration.ofDays(40)).ok()).isTrue();
    assertThat(ToolRun.of(fincore).ok().out().strip()).as("after reading it").isEqualTo("0");
  }
}
