// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.api.backup.AddRepository;
import io.varve.api.backup.BackupOperations;
import io.varve.api.backup.ListRepositories;
import io.varve.api.schedule.UpkeepReport;
import io.varve.api.system.AttentionItem;
import io.varve.api.system.FindingCode;
import io.varve.engine.replica.ReplicaReader;
import io.varve.image.words.ShellWord;
import io.varve.ops.OpsBed;
import io.varve.ops.repository.RepositoryAccess;
import io.varve.testkit.Restic;
import io.varve.testkit.ScratchFileSystem;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// The space of a repository on a small file system, with the real restic.
@Tag("slow")
class AutoPruneTest {
  private static final int MIB = 1 << 20;

  @TempDir Path folder;
  private ScratchFileSystem drive;
  private Path directory;
  private Path restic;
  private BackupBed bed;

  @BeforeEach
  void create() throws IOException {
    drive = ScratchFileSystem.tmpfs(folder, 20 * MIB);
    directory = drive.root().resolve("vms");
    restic = Files.createDirectory(folder.resolve("bin")).resolve("restic");
    install("exec restic \"$@\"");
    bed = new BackupBed(folder, Map.of("PATH", folder.resolve("bin").toString()));
    bed.add(directory);
    bed.createDisk("a", 32 * MIB);
  }

  @AfterEach
  void close() throws IOException {
    try (ScratchFileSystem _ = drive;
        BackupBed _ = bed) {
      assertThat(calls()).noneMatch(call -> call.contains("unsafe") || call.contains("--no-lock"));
    }
  }

  /// Installs a wrapper that logs its arguments.
  private void install(String script) throws IOException {
    Files.writeString(
        restic,
        "#!/bin/sh\nexport PATH=%s\necho \"$*\" >>%s/calls\n%s\n"
            .formatted(ShellWord.of(System.getenv("PATH")), folder, script));
    Files.setPosixFilePermissions(restic, PosixFilePermissions.fromString("rwx------"));
  }

  private List<String> calls() throws IOException {
    return Files.exists(folder.resolve("calls"))
        ? Files.readAllLines(folder.resolve("calls")).stream()
            .filter(call -> !call.equals("version"))
            .toList()
        : List.of();
  }

  private void automate(String password) {
    bed.ops.call(
        BackupOperations.ADD_REPOSITORY,
        AddRepository.of(BackupBed.REPO, directory.toString())
            .password(password)
            .autoPrune(true)
            .build());
  }

  /// Leaves 6 MiB each of needed and of unused data.
  private void expireOne() {
    for (int i = 0; i < 2; i++) {
      bed.write("a", 0, 6 * MIB);
      bed.backUp("a", "1", null, true);
    }
  }

  private List<FindingCode> findings() {
    return bed.status().attention().stream()
        .filter(item -> item.subject().equals(BackupBed.REPO) || item.urgent())
        .map(AttentionItem::code)
        .toList();
  }

  private void upkeep() {
    UpkeepReport report = bed.upkeep();
    assertThat(report.ok()).as("%s", report).isTrue();
  }

  private long free() {
    return directory.toFile().getUsableSpace();
  }

  @Test
  void aFillingDriveIsForecastAndThenReported() throws IOException {
    for (int day = 0; day < 3; day++) {
      bed.offset = Duration.ofDays(day);
      bed.write("a", (long) day * MIB, MIB);
      bed.backUp("a", "1", null, true);
      upkeep();
    }
    assertThat(findings()).containsExactly(FindingCode.LOW_SPACE);
    assertThat(
            bed.ops
                .call(BackupOperations.LIST_REPOSITORIES, new ListRepositories())
                .getFirst()
                .fullAt())
        .isBetween(
            Instant.now().plus(Duration.ofDays(17)), Instant.now().plus(Duration.ofDays(20)));

    drive.fill();
    bed.write("a", 0, MIB);
    assertThat(bed.upkeep().events())
        .anyMatch(event -> event.cure() != null && event.cure().contains("--auto-prune"));
    assertThat(calls()).isEmpty();
    assertThatThrownBy(() -> automate(null)).hasMessageContaining("password");
  }

  @Test
  void dailyBackupsNeverFillTheDrive() throws IOException {
    automate(Restic.PASSWORD);
    bed.write("a", 0, 3 * MIB);
    bed.backUp("a", "2", null, true);
    for (int day = 1; day <= 8; day++) {
      bed.offset = Duration.ofDays(day);
      bed.write("a", day % 3 * 2L * MIB, 3 * MIB);
      upkeep();
      assertThat(findings()).as("day %d", day).isSubsetOf(FindingCode.LOW_SPACE);
      assertThat(free()).isGreaterThan(2 * MIB);
    }
    List<String> calls = calls();
    assertThat(calls.getFirst()).endsWith("--max-repack-size 0");
    upkeep();
    assertThat(calls()).as("an idle upkeep").isEqualTo(calls);
    new Restic(directory.toString()).run("check", "--read-data").ok();
    bed.restore("a", null, "b", false, null);
    assertThat(bed.content("main/b")).isEqualTo(bed.content("main/a"));
  }

  @Test
  void aBackupThatDoesNotFitPrunesAndLeavesTheReserve() throws IOException {
    automate(Restic.PASSWORD);
    expireOne();
    bed.write("a", 0, 10 * MIB);
    upkeep();
    assertThat(findings()).isEmpty();

    // It would fit without the reserve of 1 MiB.
    bed.write("a", 10 * MIB, 9 * MIB + MIB / 2);
    assertThat(bed.upkeep().ok()).isFalse();
    assertThat(free()).isGreaterThan(MIB);
    assertThat(findings()).contains(FindingCode.REPLICATION_FAILED);
  }

  @Test
  void aResticThatCannotOpenTheRepositoryIsRefusedAtOnce() throws IOException {
    install("echo restic 0.12.1 compiled with go1.18.1 on linux/amd64");
    assertThatThrownBy(() -> automate(Restic.PASSWORD)).hasMessageContaining("restic 0.12.1");
  }

  @Test
  void itWaitsForResticLocksHoldsAndOtherSnapshots() throws IOException {
    automate(Restic.PASSWORD);
    expireOne();
    Path hidden = Files.move(restic, folder.resolve("hidden"));
    upkeep();
    assertThat(bed.status().attention())
        .anyMatch(item -> item.code() == FindingCode.PRUNE_BLOCKED && item.urgent());
    Files.move(hidden, restic);

    Path lock = Files.writeString(directory.resolve("locks/" + "0".repeat(64)), "unreadable");
    assertBlocked();
    Files.delete(lock);

    UUID restore = UUID.randomUUID();
    try (ReplicaReader reader =
        RepositoryAccess.read(bed.ops.contextOf(OpsBed.ADMIN), BackupBed.REPO)) {
      reader.hold(reader.list().disks().getFirst().snapshots().getLast().id(), restore, "a");
      assertBlocked();
      reader.release(restore);
    }

    Restic other = new Restic(directory.toString());
    other.run("backup", "--tag", "other", restic.toString()).ok();
    assertBlocked();
    other.run("forget", "--keep-tag", "varve").ok();

    Path leftover = Files.writeString(directory.resolve("index/.1.new"), "of a killed backup");
    upkeep();
    assertThat(findings()).isEmpty();
    assertThat(free()).isGreaterThan(13 * MIB);
    assertThat(leftover).doesNotExist();
  }

  private void assertBlocked() throws IOException {
    upkeep();
    assertThat(findings()).containsExactly(FindingCode.PRUNE_BLOCKED);
    assertThat(calls()).isEmpty();
  }

  @Test
  void aDriveThatIsSwappedDuringAPruneIsUnlockedWhenItReturns() throws IOException {
    automate(Restic.PASSWORD);
    expireOne();
    Path other = drive.root().resolve("other");
    Path away = drive.root().resolve("away");
    new Restic(other.toString()).run("init").ok();
    install(
        ("(until set -- locks/*; [ -s \"$1\" ] && [ ${#1} = 70 ]; do :; done; kill -STOP $$;"
                + " mv %1$s %2$s; mv %3$s %1$s; kill -9 $$) & exec restic \"$@\"")
            .formatted(directory, away, other));
    bed.upkeep();
    assertThat(away.resolve("locks")).isNotEmptyDirectory();

    Files.move(directory, other);
    Files.move(away, directory);
    install("exec restic \"$@\"");
    bed.write("a", 0, MIB);
    upkeep();
    assertThat(findings()).isEmpty();
  }

  @Test
  void aKilledPruneBlocksNoBackupAndAHarmfulOneIsNoticed() throws IOException {
    automate(Restic.PASSWORD);
    expireOne();
    install(
        "(until set -- locks/*; [ -s \"$1\" ] && [ ${#1} = 70 ]; do :; done; kill -9 $$) & exec"
            + " restic \"$@\"");
    assertThat(bed.upkeep().ok()).isFalse();
    assertThat(findings()).containsExactly(FindingCode.UPKEEP_FAILED);
    assertThat(directory.resolve("locks")).isEmptyDirectory();

    install("rm -r data/*");
    assertThat(bed.upkeep().ok()).isFalse();
    assertThat(findings()).contains(FindingCode.BACKUP_DAMAGED);
    int calls = calls().size();
    bed.upkeep();
    assertThat(calls()).as("with damage").hasSize(calls);
  }
}
