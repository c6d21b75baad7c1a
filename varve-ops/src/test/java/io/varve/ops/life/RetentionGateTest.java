// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.backup.BackupOperations;
import io.varve.api.backup.ListBackups;
import io.varve.api.backup.StoredBackup;
import io.varve.api.protection.ProtectHost;
import io.varve.api.protection.ProtectHostBuilder;
import io.varve.api.protection.ProtectVm;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.protection.ProtectionReport;
import io.varve.api.protection.RetentionEffect;
import io.varve.api.protection.ShowPolicy;
import io.varve.api.recovery.RestoreOperations;
import io.varve.api.recovery.RestoreVm;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.api.schedule.UpkeepReport;
import io.varve.api.scrub.ScrubOperations;
import io.varve.api.system.AttentionItem;
import io.varve.api.system.FindingCode;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.SnapshotView;
import io.varve.testkit.MemoryFolder;
import io.varve.testkit.Restic;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/// Who may shorten the retention of a destination, and what stays whatever the retention.
@Tag("essential")
@Tag("slow")
final class RetentionGateTest {
  private static final String POOL = "usb";
  private static final String REPO = "repo::usb";

  @TempDir(factory = MemoryFolder.class)
  Path folder;

  private DriveBed bed;
  private Host host;
  private Guest web;
  private String to;
  private int writes;

  @BeforeEach
  void open() throws IOException {
    bed = new DriveBed(folder);
    host = bed.host;
    web = Guest.create(host, "main", "web", "web", List.of("root", "data"));
    web.write("vda", 0, 1);
  }

  @AfterEach
  void close() throws IOException {
    bed.close();
  }

  /// Leaves four states at the destination.
  private void history(String destination, String destKeep) throws IOException {
    to = destination;
    bed.add(to, bed.mountPoint, false);
    bed.protect(
        ProtectVm.of("web").keep("1d").destKeep(destKeep).to(List.of(to)).away(List.of("30d")));
    days(3);
    assertThat(states()).hasSize(4);
  }

  private UpkeepReport days(int count) throws IOException {
    UpkeepReport last = null;
    for (int i = 0; i < count; i++) {
      web.write("vda", 1 + writes % 7, ++writes);
      bed.pass(Duration.ofDays(1));
      last = bed.upkeep();
    }
    // A replica expires in the upkeep after its transfer.
    bed.upkeep();
    return last;
  }

  private List<String> states() {
    if (to.equals(REPO)) {
      return host.call(BackupOperations.LIST, new ListBackups("usb", null, null)).backups().stream()
          .map(StoredBackup::snapshot)
          .toList();
    }
    assertThat(snapshots("data")).isEqualTo(snapshots("root"));
    return snapshots("root");
  }

  private List<String> snapshots(String replica) {
    return host.varve.snapshots().list(DiskAddress.disk(POOL, replica)).stream()
        .map(SnapshotView::name)
        .toList();
  }

  private void disconnect() throws IOException {
    Files.move(bed.mountPoint, folder.resolve("shelf"));
    Files.createDirectory(bed.mountPoint);
  }

  private void connect() throws IOException {
    Files.delete(bed.mountPoint);
    Files.move(folder.resolve("shelf"), bed.mountPoint);
  }

  private void endProtection() {
    DriveBed.call(host, ProtectionOperations.UNPROTECT, Map.of("vm", "web"));
  }

  private ProtectionReport rule(ProtectHostBuilder settings) {
    ProtectHost request = settings.libvirt(host.libvirt.uri()).pool("main").build();
    ProtectionReport report =
        host.call(ProtectionOperations.PROTECT_HOST, request).vms().getFirst();
    assertThat(report.ok()).as("%s", report).isTrue();
    return report;
  }

  private ProtectionReport createRule() {
    return rule(ProtectHost.of().keep("1d").destKeep("2d").to(List.of(to)).away(List.of("30d")));
  }

  private List<AttentionItem> advice() {
    return bed.status().attention().stream()
        .filter(item -> item.code() == FindingCode.REPLICA_RETENTION)
        .toList();
  }

  private List<RetentionEffect> effects(ProtectionReport report) {
    return report.retention().stream().filter(each -> to.equals(each.destination())).toList();
  }

  @ParameterizedTest
  @CsvSource({"usb, 30d", "usb, all", "repo::usb, 30d", "repo::usb, all"})
  void aNewRuleKeepsTheLongerRetentionUntilACommandNamesItsOwn(String destination, String longer)
      throws IOException {
    history(destination, longer);
    endProtection();

    ProtectionReport covered = createRule();
    UpkeepReport upkeep = days(1);
    rule(ProtectHost.of().at("03:00"));
    bed.upkeep();

    assertThat(states()).hasSize(5);
    assertThat(effects(covered)).isEmpty();
    String fix = "varve vm protect web --dest-keep 2d";
    assertThat(covered.notes()).anyMatch(note -> note.endsWith(fix));
    assertThat(upkeep.events()).anyMatch(event -> event.text().endsWith(fix));
    assertThat(host.call(ProtectionOperations.SHOW_POLICY, new ShowPolicy("web")).notes())
        .anyMatch(note -> note.startsWith(to + " keeps"));
    assertThat(advice()).singleElement().matches(item -> !item.urgent());

    assertThat(effects(rule(ProtectHost.of().destKeep("2d").dryRun(true))))
        .extracting(RetentionEffect::deleted)
        .containsExactly(3);
    assertThat(states()).hasSize(5);
    rule(ProtectHost.of().destKeep("2d"));
    bed.upkeep();
    assertThat(states()).hasSize(2);
    assertThat(advice()).isEmpty();
  }

  @ParameterizedTest
  @CsvSource({"usb, false, 5", "usb, true, 2", "repo::usb, false, 5", "repo::usb, true, 2"})
  void eachFixEndsTheAdvice(String destination, boolean discard, int left) throws IOException {
    history(destination, "30d");
    endProtection();
    createRule();

    AttentionItem item = advice().getFirst();
    host.apply(discard ? item.alternatives().getFirst() : item.fix());
    days(1);

    assertThat(states()).hasSize(left);
    assertThat(advice()).isEmpty();
  }

  @ParameterizedTest
  @ValueSource(strings = {POOL, REPO})
  void aDriveGetsWhatWasNamedWhileItWasAway(String destination) throws IOException {
    history(destination, "30d");
    disconnect();
    bed.protect(ProtectVm.of("web").destKeep("2d"));
    bed.protect(ProtectVm.of("web").at("03:00"));
    days(1);
    assertThat(advice()).isEmpty();

    connect();
    // In a pool, expiry waits after a gap.
    days(3);

    assertThat(states()).hasSize(2);
  }

  @ParameterizedTest
  @ValueSource(strings = {POOL, REPO})
  void aDriveThatReturnsToANewRuleKeepsItsRetention(String destination) throws IOException {
    history(destination, "30d");
    disconnect();
    endProtection();
    createRule();

    connect();
    days(1);

    assertThat(states()).hasSize(5);
    assertThat(advice()).hasSize(1);
  }

  @ParameterizedTest
  @ValueSource(strings = {POOL, REPO})
  void aNewDriveGetsTheRetentionOfTheRule(String destination) throws IOException {
    to = destination;
    bed.add(to, bed.mountPoint, false);
    disconnect();
    createRule();

    connect();
    days(3);

    assertThat(states()).hasSize(2);
    assertThat(advice()).isEmpty();
  }

  @Test
  void aNamedRetentionAppliesOnlyOnce() throws IOException {
    history(POOL, "30d");
    bed.protect(ProtectVm.of("web").destKeep("4d"));
    for (String replica : List.of("usb/root", "usb/data")) {
      DriveBed.call(host, ScheduleOperations.SET, Map.of("what", replica, "keep", "30d"));
    }

    days(2);

    assertThat(states()).hasSize(6);
  }

  @ParameterizedTest
  @CsvSource({"1, 2", "1d, 4"})
  void onlyAPlainNumberCountsTheManualBackupsOfADaySeparately(String destKeep, int left)
      throws IOException {
    history(REPO, "30d");
    for (int value = 1; value <= 3; value++) {
      bed.pass(Duration.ofMinutes(5));
      web.write("vdb", 0, value);
      DriveBed.call(host, BackupOperations.CREATE, Map.of("repository", "usb", "what", "vm:web"));
    }

    ProtectVm shorter = ProtectVm.of("web").destKeep(destKeep).build();
    ProtectionReport report = host.call(ProtectionOperations.PROTECT, shorter);

    assertThat(effects(report)).extracting(RetentionEffect::deleted).containsExactly(7 - left);
    assertThat(states()).hasSize(left);
  }

  @Test
  void aTakeOverKeepsWhatTheOtherHostHasNamed() throws IOException {
    history(REPO, "30d");
    disconnect();
    bed.protect(ProtectVm.of("web").destKeep("2d"));
    connect();
    Host other = bed.newHost("kvm2");
    DriveBed.call(
        other,
        BackupOperations.ADD_REPOSITORY,
        Map.of("repository", "usb", "location", bed.mountPoint + "", "password", Restic.PASSWORD));
    other.call(
        RestoreOperations.RESTORE,
        RestoreVm.of(REPO + "/web").pool("main").libvirt(other.libvirt.uri()).build());
    DriveBed.call(
        other,
        BackupOperations.CREATE,
        Map.of("repository", "usb", "what", "vm:web", "keep", "90d"));
    List<String> before = states();

    DriveBed.call(
        host,
        BackupOperations.CREATE,
        Map.of("repository", "usb", "what", "vm:web", "takeOver", true));
    days(2);

    assertThat(states()).containsAll(before);
  }

  @ParameterizedTest
  @ValueSource(strings = {POOL, REPO})
  void theLastStateThatBootedStaysUntilAnotherOneBoots(String destination) throws IOException {
    history(destination, "30d");
    bed.protect(ProtectVm.of("web").destKeep("1d").testBoot("1d"));
    days(1);
    String booted = states().getLast();

    web.write("vda", 0, 0);
    days(3);
    assertThat(states()).hasSizeLessThan(4).startsWith(booted);

    web.write("vda", 0, 1);
    days(2);
    assertThat(states()).doesNotContain(booted);
  }

  @Test
  void theLastUndamagedStateStaysOnAllDisksOfAReplica() throws IOException {
    history(POOL, "30d");
    List<String> before = states();
    Rot.inSnapshots(host, DiskAddress.disk(POOL, "root")).getLast().flip();
    DriveBed.call(host, ScrubOperations.SCRUB, Map.of("pool", POOL));

    ProtectVm shorter = ProtectVm.of("web").destKeep("1d").build();
    ProtectionReport report = host.call(ProtectionOperations.PROTECT, shorter);
    bed.upkeep();

    assertThat(effects(report)).extracting(RetentionEffect::deleted).containsExactly(2);
    assertThat(states()).isEqualTo(before.subList(2, 4));
  }
}
