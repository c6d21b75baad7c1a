// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.backup;

import static io.varve.ops.OpsBed.refusal;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.api.Role;
import io.varve.api.backup.BackupOperations;
import io.varve.api.backup.CreateBackups;
import io.varve.api.backup.CreatedBackup;
import io.varve.api.backup.DeleteBackup;
import io.varve.api.backup.NameRepository;
import io.varve.api.backup.StoredBackup;
import io.varve.api.copy.CopyOperations;
import io.varve.api.copy.SendDisks;
import io.varve.api.copy.VerifyReplicas;
import io.varve.api.data.ClearRange;
import io.varve.api.data.DataOperations;
import io.varve.api.disk.DiskOperations;
import io.varve.api.disk.ImportDisk;
import io.varve.api.files.FileEntry;
import io.varve.api.files.FileOperations;
import io.varve.api.files.ListFiles;
import io.varve.api.hook.HookEvent;
import io.varve.api.hook.HookOperations;
import io.varve.api.hook.SetHook;
import io.varve.api.recovery.ListRestorableVms;
import io.varve.api.recovery.RestoreOperations;
import io.varve.api.recovery.ZeroedRange;
import io.varve.api.scrub.Scrub;
import io.varve.api.scrub.ScrubOperations;
import io.varve.engine.DiskAddress;
import io.varve.engine.DiskSession;
import io.varve.ops.OpsBed;
import io.varve.ops.auth.Caller;
import io.varve.testkit.Restic;
import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Backups in a directory, with restic as the referee.
@Tag("slow")
class DirectoryBackupTest {
  private static final int MIB = 1 << 20;
  private static final int CHUNK = 256 << 10;
  private static final DiskAddress SHOP = DiskAddress.parse("main/shop");

  @TempDir Path folder;
  private Path directory;
  private BackupBed bed;
  private Restic restic;

  @BeforeEach
  void createDisk() throws IOException {
    directory = folder.resolve("repository");
    restic = new Restic(directory.toString());
    bed = new BackupBed(folder.resolve("a"));
    bed.createDisk("shop", 12 * MIB + 4096);
    bed.write("shop", 0, 3 * MIB);
    bed.write("shop", 12 * MIB, 4096);
    bed.snapshot("shop", "monday");
  }

  @AfterEach
  void close() {
    bed.close();
  }

  private List<Path> files(String name) throws IOException {
    try (Stream<Path> files = Files.walk(directory.resolve(name))) {
      return files.filter(Files::isRegularFile).toList();
    }
  }

  private Path largestPack() throws IOException {
    return Collections.max(files("data"), Comparator.comparingLong(file -> file.toFile().length()));
  }

  private static void flip(Path file, long offset) throws IOException {
    assertThat(file.toFile().setWritable(true)).isTrue();
    try (RandomAccessFile open = new RandomAccessFile(file.toFile(), "rw")) {
      open.seek(offset);
      int value = open.read();
      open.seek(offset);
      open.write(~value);
    }
  }

  @Test
  void incrementsSurviveThePruningOfTheirBaseAndResticReadsThem() throws IOException {
    bed.expire("shop", "monday");
    assertThat(bed.add(directory).created()).isTrue();
    assertThat(bed.backUp("shop").uploadedBytes()).isBetween(3L * MIB, 3L * MIB + CHUNK);
    assertThat(bed.backUp("shop").created()).isFalse();

    bed.write("shop", CHUNK - 4096, 8192);
    bed.ops.call(DataOperations.ZERO, new ClearRange("main", "shop", 2L * MIB - 512, 512L + CHUNK));
    bed.ops.varve().disks().resize(SHOP, 20 * MIB, false);
    bed.write("shop", 19 * MIB + 512, 512);
    bed.snapshot("shop", "tuesday");
    CreatedBackup second = bed.backUp("shop", "1", null, false);
    assertThat(second.uploadedBytes()).isBetween(3L * CHUNK - 512, 4L * CHUNK);
    assertThat(second.expired()).extracting(StoredBackup::snapshot).containsExactly("monday");

    restic.run("prune", "--max-unused", "0").ok();
    restic.run("check", "--read-data").ok();
    assertThat(bed.dumped(restic, second.backup())).isEqualTo(bed.content("shop@tuesday"));
    assertThat(bed.check(true).problems()).isEmpty();
    assertThat(
            bed.ops.call(CopyOperations.VERIFY, new VerifyReplicas("main/shop", null, true)).ok())
        .isTrue();

    try (BackupBed other = new BackupBed(folder.resolve("b"))) {
      assertThat(refusal(() -> other.add(directory.toString(), "wrong", null, null, null, null)))
          .isEqualTo("wrong-password");
      assertThat(other.add(directory).created()).isFalse();
      other.restore("shop", null, null, false, null);
      assertThat(other.content("shop")).isEqualTo(bed.content("shop@tuesday"));
      other.write("shop", 0, 512);
      CreatedBackup continued = other.backUp("shop");
      assertThat(continued.uploadedBytes()).isLessThan(2L * CHUNK);
      assertThat(other.dumped(restic, continued.backup())).isEqualTo(other.content("shop"));
    }
  }

  @Test
  void aRepositoryOfResticKeepsItsOwnSnapshotsAndMayRetagOurs() throws IOException {
    bed.expire("shop", "monday");
    restic.run("init", "--repository-version", "2").ok();
    restic.run("backup", Files.writeString(folder.resolve("notes"), "notes").toString()).ok();
    assertThat(bed.add(directory).created()).isFalse();
    bed.backUp("shop", "1", null, false);
    restic.run("tag", "--tag", "varve", "--add", "checked").ok();
    assertThat(bed.list()).extracting(StoredBackup::snapshot).containsExactly("monday");

    bed.write("shop", 0, 512);
    assertThat(bed.backUp("shop", "1", null, false).expired()).hasSize(1);
    assertThat(files("snapshots")).hasSize(2);
    assertThat(bed.ops.varve().snapshots().list(SHOP)).hasSize(2);
  }

  @Test
  void theBackupOfANamedSnapshotSaysThatItStays() {
    bed.add(directory);
    CreateBackups request =
        new CreateBackups(BackupBed.REPO, "shop", false, true, "30d", null, false, null);
    assertThat(bed.ops.call(BackupOperations.CREATE, request).warnings())
        .anyMatch(warning -> warning.contains("shop@monday is named"));
  }

  @Test
  void aDamagedPackIsNamedAndNeverReadAsZeros() throws IOException {
    bed.add(directory);
    bed.backUp("shop");
    Path pack = largestPack();
    flip(pack, CHUNK + 1000);
    String cause = "pack " + pack.getFileName() + " is damaged";

    assertThat(bed.check(false).ok()).isTrue();
    assertThat(bed.check(true).problems())
        .singleElement()
        .asString()
        .contains("shop@monday", cause);
    assertThatThrownBy(() -> bed.restore("shop", null, "copy", false, null))
        .hasMessageContainingAll("262144 bytes at offset 262144", cause);
    assertThat(bed.restore("shop", null, "copy", true, null).disks().getFirst().damaged())
        .containsExactly(new ZeroedRange(CHUNK, CHUNK));

    Files.delete(pack);
    assertThat(bed.check(false).problems()).first().asString().contains("shop.raw", "is missing");
    assertThat(bed.backUp("shop").uploadedBytes()).isGreaterThan(3L * MIB);
    assertThat(bed.check(true).problems()).isEmpty();
    bed.restore("shop", "monday", "healed", false, null);
    assertThat(bed.content("healed")).isEqualTo(bed.content("shop@monday"));
  }

  @Test
  void theStatusShowsAFailedCheckAndUpkeepUploadsTheDamagedPackAgain() throws IOException {
    bed.add(directory);
    bed.backUp("shop", null, null, true);
    flip(largestPack(), CHUNK + 1000);
    assertThat(bed.check(true).ok()).isFalse();
    assertThat(bed.check(false).ok()).as("it reads the pack again").isFalse();
    assertThat(bed.status().attention())
        .anyMatch(item -> item.urgent() && item.message().contains("is damaged"));

    assertThat(bed.upkeep().exitCode()).isZero();
    assertThat(bed.check(true).problems()).isEmpty();
    assertThat(bed.status().ok()).isTrue();
  }

  @Test
  void aDamagedSnapshotFileDoesNotMakeAnOlderBackupTheNewest() throws IOException {
    bed.add(directory);
    bed.backUp("shop");
    bed.write("shop", 0, 512);
    Files.writeString(directory.resolve("snapshots/" + bed.backUp("shop").backup().id()), "x");

    assertThatThrownBy(() -> bed.restore("shop", null, "copy", false, null))
        .hasMessageContaining("may be the backup that you want");
    assertThat(bed.check(false).ok()).isFalse();
    bed.restore("shop", "monday", "copy", false, null);
  }

  @Test
  void aDamagedLayerIsNotBackedUpAndIsRepairedFromItsBackup() throws IOException {
    bed.add(directory);
    bed.backUp("shop");
    String good = bed.content("shop@monday");
    Path layer = bed.ops.varve().snapshots().show(SHOP.at("monday")).file();
    byte[] block = new byte[512];
    try (DiskSession session = bed.ops.varve().data().open(SHOP, false)) {
      session.read(MIB + (128 << 10), ByteBuffer.wrap(block));
    }
    // Bit rot keeps the modification time, so the backup is the first to read the damage.
    FileTime modified = Files.getLastModifiedTime(layer);
    flip(layer, latin(Files.readAllBytes(layer)).indexOf(latin(block)));
    Files.setLastModifiedTime(layer, modified);

    // The write shares its chunk with the damage.
    bed.write("shop", MIB, 4096);
    assertThatThrownBy(() -> bed.backUp("shop"))
        .hasMessageContaining("does not match its checksum");
    assertThat(bed.list()).hasSize(1);
    assertThat(
            bed.ops
                .call(
                    ScrubOperations.SCRUB,
                    new Scrub("main", null, "0", false, true, null, false, false))
                .ok())
        .isTrue();
    assertThat(bed.content("shop@monday")).isEqualTo(good);
    assertThat(bed.backUp("shop").created()).isTrue();
  }

  private static String latin(byte[] bytes) {
    return new String(bytes, StandardCharsets.ISO_8859_1);
  }

  @Test
  void upkeepFollowsAndReportsAnUnmountedRepository() throws IOException {
    bed.add(directory);
    bed.backUp("shop", "2d", null, true);
    for (int day = 1; day <= 3; day++) {
      bed.offset = Duration.ofDays(day);
      bed.write("shop", (long) day * MIB, 512);
      assertThat(bed.upkeep().exitCode()).isZero();
    }
    assertThat(bed.list()).as("monday and two days").hasSize(3);
    assertThat(bed.ops.varve().snapshots().list(SHOP)).as("monday and the base").hasSize(2);
    assertThat(bed.status().ok()).isTrue();
    NameRepository name = new NameRepository(BackupBed.REPO);
    assertThat(refusal(() -> bed.ops.call(BackupOperations.REMOVE_REPOSITORY, name)))
        .isEqualTo("conflict");

    bed.ops.call(
        HookOperations.SET,
        new SetHook(
            "mail",
            HookEvent.FAILURE,
            "shop",
            "cat >>failures",
            null,
            null,
            false,
            List.of(),
            null,
            null,
            null,
            null,
            null));
    Files.move(directory, folder.resolve("unmounted"));
    assertThat(bed.upkeep().exitCode()).isOne();
    assertThat(bed.folder.resolve("home/failures"))
        .content()
        .contains("main/shop", BackupBed.PLACE, "is not there");
    assertThat(bed.status().attention())
        .anyMatch(item -> item.urgent() && item.message().contains("is not there"));
    assertThat(directory).doesNotExist();
    Files.move(folder.resolve("unmounted"), directory);
    assertThat(bed.upkeep().exitCode()).isZero();

    bed.ops.call(
        BackupOperations.DELETE,
        new DeleteBackup(BackupBed.REPO, "shop", bed.list().getLast().id()));
    assertThat(bed.status().ok()).isFalse();
    assertThat(bed.upkeep().exitCode()).isZero();
    assertThat(bed.list()).hasSize(3);
  }

  @Test
  void onlyAdministratorsReachARepositoryAndNoSecretIsRecorded() throws IOException {
    bed.add(directory);
    bed.backUp("shop");
    Caller operator = OpsBed.token(Role.OPERATOR);
    List<Runnable> calls =
        List.of(
            () ->
                bed.ops.call(
                    operator,
                    CopyOperations.SEND,
                    new SendDisks("main/shop", BackupBed.PLACE, false, false, null, false, false)),
            () ->
                bed.ops.call(
                    operator, RestoreOperations.LIST_VMS, new ListRestorableVms(BackupBed.PLACE)),
            () -> bed.ops.call(operator, FileOperations.LIST, listFiles("shop", "/")));
    assertThat(calls).map(OpsBed::refusal).containsOnly("forbidden");

    Path home = bed.folder.resolve("home");
    assertThat(ToolRun.of(List.of("grep", "-r", Restic.PASSWORD, home.toString())).exit()).isOne();
    assertThat(Files.getPosixFilePermissions(home.resolve("repositories/offsite.json")))
        .isEqualTo(PosixFilePermissions.fromString("rw-------"));

    bed.ops.call(BackupOperations.REMOVE_REPOSITORY, new NameRepository(BackupBed.REPO));
    bed.ops.varve().snapshots().delete(List.of(SHOP.at("monday")));
    assertThat(files("snapshots")).hasSize(1);
  }

  private static ListFiles listFiles(String disk, String path) {
    return new ListFiles(BackupBed.PLACE, disk, "monday", path, null, null, null, null, null);
  }

  @Test
  void filesAreReadFromABackupAndDamageIsNamed() throws IOException {
    Path root = Files.createDirectories(folder.resolve("root/etc")).getParent();
    Files.writeString(root.resolve("etc/hosts"), "127.0.0.1 web\n");
    Path image = folder.resolve("web.raw");
    ToolRun.of(List.of("mkfs.ext4", "-q", "-d", root.toString(), image.toString(), "8M")).ok();
    bed.ops.call(DiskOperations.IMPORT, new ImportDisk("main", "web", image.toString(), "raw"));
    bed.snapshot("web", "monday");
    bed.add(directory);
    bed.backUp("web");

    assertThat(bed.ops.call(FileOperations.LIST, listFiles("web", "/etc")).files())
        .extracting(FileEntry::name)
        .containsExactly("hosts");
    flip(largestPack(), 100);
    assertThatThrownBy(() -> bed.ops.call(FileOperations.LIST, listFiles("web", "/etc")))
        .hasMessageContaining("is damaged");
  }

  @Test
  void aDirectoryWithOtherFilesOrWithoutItsConfigIsNotInitialized() throws IOException {
    assertThat(refusal(() -> bed.add(folder))).isEqualTo("file-exists");
    bed.add(directory);
    bed.backUp("shop");
    Files.delete(directory.resolve("config"));
    try (BackupBed other = new BackupBed(folder.resolve("b"))) {
      assertThatThrownBy(() -> other.add(directory)).hasMessageContaining("'config' is missing");
    }
  }

  @Test
  void deletingTheNewestBackupKeepsItsRetention() throws IOException {
    bed.add(directory);
    bed.backUp("shop", "1", null, false);
    bed.write("shop", 0, 512);
    String id = bed.backUp("shop", "all", null, false).backup().id();
    bed.ops.call(BackupOperations.DELETE, new DeleteBackup(BackupBed.REPO, "shop", id));

    assertThat(bed.backUp("shop").expired()).isEmpty();
    assertThat(bed.list()).hasSize(2);
    assertThat(bed.losses()).isEmpty();
  }

  @Test
  void aRestoredDiskContinuesItsBackups() throws IOException {
    bed.add(directory);
    bed.backUp("shop", "2", null, false);
    try (BackupBed other = new BackupBed(folder.resolve("b"))) {
      other.add(directory);
      other.restore("shop", null, null, false, null);
      for (int i = 0; i < 2; i++) {
        other.write("shop", 0, 512);
        other.backUp("shop");
      }
      assertThat(other.list()).extracting(StoredBackup::keep).containsExactly("2", "2", "2");
      assertThatThrownBy(() -> bed.backUp("shop")).hasMessageContaining("was restored elsewhere");
      assertThat(bed.losses()).isEmpty();

      other.restore("shop", null, "drill", false, null);
      assertThat(other.content("drill")).isEqualTo(other.content("shop"));
      assertThat(other.backUp("drill").backup().keep()).isNull();
    }
  }

  @Test
  void aNamesakeIsReportedAndHasItsOwnRetention() throws IOException {
    bed.add(directory);
    bed.backUp("shop");
    try (BackupBed other = new BackupBed(folder.resolve("b"))) {
      other.add(directory);
      other.createDisk("shop", MIB);
      CreateBackups request =
          new CreateBackups(BackupBed.REPO, "shop", false, false, "1", null, false, null);
      assertThat(other.ops.call(BackupOperations.CREATE, request).warnings())
          .anyMatch(warning -> warning.contains("another VM or disk named 'shop'"));
      assertThat(other.list()).hasSize(2);
    }
  }
}
