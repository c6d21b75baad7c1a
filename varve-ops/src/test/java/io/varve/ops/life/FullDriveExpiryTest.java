// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.backup.BackupOperations;
import io.varve.api.backup.ListBackups;
import io.varve.api.backup.StoredBackup;
import io.varve.api.protection.ProtectVm;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.protection.ProtectionReport;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.SnapshotView;
import io.varve.image.GuestOffset;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainOptions;
import io.varve.image.chain.OpenGate;
import io.varve.testkit.Restic;
import io.varve.testkit.ScratchFileSystem;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/// A shorter retention frees a drive that has no space for the next backup.
@Tag("slow")
final class FullDriveExpiryTest {
  private static final int DISK = 4 << 20;
  private static final String REPO = "repo::usb";

  @TempDir Path folder;
  private final Random random = new Random(97);
  private ScratchFileSystem drive;
  private DriveBed bed;
  private Guest web;
  private Path location;
  private String to;

  @BeforeEach
  void open() throws IOException {
    drive = ScratchFileSystem.tmpfs(folder.resolve("usb"), 8L * DISK);
    location = drive.root().resolve("vms");
    bed = new DriveBed(folder);
    web = Guest.create(bed.host, "main", "web", "web", List.of("root"));
    bed.host.varve.disks().resize(web.address("vda"), DISK, false);
  }

  @AfterEach
  void close() throws IOException {
    try (ScratchFileSystem _ = drive;
        DriveBed _ = bed) {
      // Both may be missing if the file system could not be mounted.
    }
  }

  private void protect(String destination, boolean autoPrune, String destKeep) throws IOException {
    to = destination;
    bed.add(to, location, autoPrune);
    rewrite();
    bed.protect(ProtectVm.of("web").keep("1d").destKeep(destKeep).to(List.of(to)));
  }

  private void rewrite() throws IOException {
    byte[] data = new byte[DISK];
    random.nextBytes(data);
    try (Chain chain = web.domain.open("vda", ChainOptions.readWrite(OpenGate.anyPlainFile()))) {
      chain.write(GuestOffset.of(0), ByteBuffer.wrap(data));
      chain.flush();
    }
  }

  private boolean nextDay() throws IOException {
    rewrite();
    bed.pass(Duration.ofDays(1));
    return bed.upkeep().ok();
  }

  private List<String> states() {
    return to.equals(REPO)
        ? bed
            .host
            .call(BackupOperations.LIST, new ListBackups("usb", null, null))
            .backups()
            .stream()
            .map(StoredBackup::snapshot)
            .toList()
        : bed.host.varve.snapshots().list(DiskAddress.disk(to, "root")).stream()
            .map(SnapshotView::name)
            .toList();
  }

  private ProtectionReport shorten(String destKeep) {
    return bed.host.call(
        ProtectionOperations.PROTECT, ProtectVm.of("web").destKeep(destKeep).build());
  }

  /// @param toTheLastByte another program has also used the space that Varve leaves free
  @ParameterizedTest
  @CsvSource({"repo::usb, false", "repo::usb, true", "usb, false", "usb, true"})
  void backupsContinueWithAShorterRetention(String destination, boolean toTheLastByte)
      throws IOException {
    protect(destination, true, "30d");
    while (nextDay()) {
      assertThat(states()).hasSizeLessThan(9);
    }
    if (toTheLastByte) {
      drive.fill();
    }
    int stored = states().size();

    ProtectionReport report = shorten("2d");
    bed.upkeep();
    bed.upkeep();

    assertThat(report.retention().getLast().deleted()).isEqualTo(stored - 2);
    assertThat(bed.upkeep()).matches(upkeep -> upkeep.ok());
    assertThat(states())
        .hasSize(2)
        .endsWith(bed.host.varve.vms().show("web").snapshots().getLast().name());
    if (to.equals(REPO)) {
      new Restic(location.toString()).run("check", "--read-data").ok();
    }
  }

  @Test
  void aBackupThatDoesNotFitDisplacesNone() throws IOException {
    protect(REPO, true, "2d");
    nextDay();
    List<String> before = states();
    drive.fill();

    assertThat(nextDay()).isFalse();
    assertThat(nextDay()).isFalse();

    assertThat(states()).hasSize(2).isEqualTo(before);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void theLastIntactBackupStaysIfTheNewestHasLostData(boolean checked) throws IOException {
    protect(REPO, false, "30d");
    nextDay();
    List<Path> older = packs();
    nextDay();
    List<String> before = states();
    for (Path pack : packs()) {
      if (!older.contains(pack)) {
        Files.delete(pack);
      }
    }
    if (checked) {
      DriveBed.call(bed.host, BackupOperations.CHECK, Map.of("repository", "usb"));
    }
    drive.fill();

    assertThat(shorten("1d").ok()).isFalse();
    bed.upkeep();

    assertThat(states()).contains(before.get(1));
  }

  private List<Path> packs() throws IOException {
    try (Stream<Path> files = Files.walk(location.resolve("data"))) {
      return files.filter(Files::isRegularFile).toList();
    }
  }
}
