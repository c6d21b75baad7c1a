// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.api.backup.AddRepository;
import io.varve.api.backup.BackupOperations;
import io.varve.api.backup.CheckBackups;
import io.varve.api.copy.CopyOperations;
import io.varve.api.doctor.DoctorOperations;
import io.varve.api.hook.HookEvent;
import io.varve.api.metrics.MetricsOperations;
import io.varve.api.protection.PolicySetting;
import io.varve.api.protection.ProtectVm;
import io.varve.api.protection.ProtectVmBuilder;
import io.varve.api.protection.ProtectionSetting;
import io.varve.api.protection.SettingOrigin;
import io.varve.api.schedule.RunUpkeep;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.api.schedule.UpkeepEventKind;
import io.varve.api.schedule.UpkeepReport;
import io.varve.api.system.AttentionItem;
import io.varve.api.system.DriveState;
import io.varve.api.system.FindingCode;
import io.varve.engine.AlreadyExistsException;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.view.Internals;
import io.varve.ops.OpsBed;
import io.varve.ops.io.Folders;
import io.varve.testkit.Restic;
import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// Destinations that may be away. A directory that is renamed to the mount point is a drive.
@Tag("slow")
class AwayTest {
  private static final Duration DAY = Duration.ofDays(1);

  @TempDir Path folder;
  private DriveBed bed;
  private Host host;
  private Guest shop;
  private @Nullable String mounted;
  private int writes;

  @BeforeEach
  void open() throws IOException {
    bed = new DriveBed(folder);
    host = bed.host;
    shop = Guest.create(host, "main", "shop", "shop", List.of("root", "data"));
  }

  @AfterEach
  void close() throws IOException {
    bed.close();
  }

  /// @param drive null to leave the mount point empty
  private void mount(@Nullable String drive) throws IOException {
    if (mounted == null) {
      // This fails if anything was written under the empty mount point.
      Files.delete(bed.mountPoint);
    } else {
      Files.move(bed.mountPoint, folder.resolve(mounted));
    }
    if (drive == null) {
      Files.createDirectory(bed.mountPoint);
    } else {
      Files.move(Files.createDirectories(folder.resolve(drive)), bed.mountPoint);
    }
    mounted = drive;
  }

  private void add(String drive, String to) throws IOException {
    mount(drive);
    bed.add(to, bed.mountPoint, false);
  }

  private UpkeepReport nextDay() throws IOException {
    writes++;
    shop.write("vda", writes % 8, writes);
    bed.pass(DAY);
    return bed.upkeep();
  }

  private List<String> samples(String gauge) {
    return DriveBed.call(host, MetricsOperations.READ, Map.of()).stream()
        .filter(each -> each.name().equals("varve_" + gauge))
        .flatMap(each -> each.samples().stream())
        .filter(each -> each.value() == (gauge.equals("pool_up") ? 0 : 1))
        .map(each -> each.labels().toString())
        .toList();
  }

  @ParameterizedTest
  @ValueSource(strings = {"usb", "repo::usb"})
  void aDriveThatMayNotBeAwayIsOneFailureAtOnce(String to) throws IOException {
    add("a", to);
    bed.protect(ProtectVm.of("shop").keep("2d").destKeep("3d").to(List.of(to)));
    mount(null);
    assertThat(bed.findings()).filteredOn(AttentionItem::urgent).hasSize(1);
    nextDay();
    assertThat(bed.findings()).filteredOn(AttentionItem::urgent).hasSize(1);
    mount("a");
    nextDay();
    assertThat(bed.findings()).noneMatch(AttentionItem::urgent);
  }

  @ParameterizedTest
  @ValueSource(strings = {"usb", "repo::usb"})
  void aDriveIsAdviceUntilItIsOverdueAndThenOneFailure(String to) throws IOException {
    add("a", to);
    bed.protect(ProtectVm.of("shop").keep("2d").destKeep("3d").to(List.of(to)).away(List.of("3d")));
    assertThat(bed.drives()).containsEntry(to, DriveState.READY);
    mount(null);
    assertThat(bed.drives()).containsEntry(to, DriveState.AWAY);

    nextDay();
    UpkeepReport report = nextDay();

    assertThat(report.exitCode()).as("%s", report).isZero();
    assertThat(report.events()).filteredOn(each -> each.subject().equals(to)).hasSize(1);
    assertThat(bed.findings())
        .singleElement()
        .matches(item -> item.code() == FindingCode.DESTINATION_AWAY && !item.urgent())
        .extracting(AttentionItem::message)
        .asString()
        .contains("2 days old", "newer copy of shop");
    assertThat(bed.log(HookEvent.FAILURE)).isEmptyFile();
    assertThat(Files.readString(bed.log(HookEvent.UPKEEP_OK)).split("found no problems"))
        .hasSize(3);
    assertThat(DriveBed.call(host, DoctorOperations.EXAMINE, Map.of()).pools())
        .allMatch(pool -> pool.ailments().isEmpty());
    assertThat(DriveBed.call(host, CopyOperations.LIST, Map.of()).copies())
        .hasSize(2)
        .allMatch(copy -> copy.away() && copy.problem() == null);
    assertThat(samples("destination_away")).hasSize(1);
    for (String quiet :
        List.of("pool_up", "replica_failed", "collector_failed", "protection_lapsed")) {
      assertThat(samples(quiet)).as(quiet).isEmpty();
    }

    nextDay();
    report = nextDay();

    assertThat(report.events())
        .filteredOn(each -> each.kind() == UpkeepEventKind.FAILED)
        .hasSize(1);
    assertThat(bed.findings())
        .singleElement()
        .matches(item -> item.code() == FindingCode.DESTINATION_AWAY && item.urgent());
    assertThat(bed.log(HookEvent.FAILURE))
        .content()
        .contains("destination-away")
        .doesNotContain("pool-unavailable", "replication-failed");
    assertThat(host.varve.vms().show("shop").snapshots()).as("3d and the base").hasSize(4);

    mount("a");
    assertThat(bed.drives()).containsEntry(to, DriveState.BEHIND);
    host.apply(bed.findings().getFirst().fix());

    assertThat(bed.findings()).isEmpty();
    assertThat(bed.drives()).containsEntry(to, DriveState.READY);
  }

  @Test
  void aDriveIsReadyOnlyAfterItsPacksWereListed() throws IOException {
    add("a", "repo::usb");
    bed.protect(ProtectVm.of("shop").keep("2d").to(List.of("repo::usb")).away(List.of("14d")));
    mount(null);
    assertThat(bed.upkeep().ok()).isTrue();

    mount("a");
    try (Stream<Path> files = Files.walk(bed.mountPoint.toRealPath())) {
      for (Path pack : files.filter(each -> each.toString().matches(".*/data/../.+")).toList()) {
        Files.delete(pack);
      }
    }
    assertThat(bed.drives()).containsEntry("repo::usb", DriveState.BEHIND);
    bed.upkeep();

    assertThat(bed.findings()).anyMatch(item -> item.code() == FindingCode.DESTINATION_LOSS);
    assertThat(
            bed.host.call(BackupOperations.CHECK, new CheckBackups("usb", null, true, null)).ok())
        .isTrue();
  }

  @ParameterizedTest
  @ValueSource(strings = {"", "repo::"})
  void drivesTakeTurnsAndAStrangerIsNamed(String kind) throws IOException {
    add("a", kind + "a");
    add("b", kind + "b");
    bed.protect(
        ProtectVm.of("shop")
            .keep("2d")
            .destKeep("3d")
            .to(List.of(kind + "a", kind + "b"))
            .away(List.of("14d")));

    for (String drive : List.of("a", "b", "a")) {
      mount(drive);
      assertThat(host.problems()).as("before the upkeep").isEmpty();
      UpkeepReport report = nextDay();
      assertThat(report.exitCode()).as("%s", report).isZero();
      assertThat(bed.drives()).containsEntry(kind + drive, DriveState.READY);
      assertThat(bed.findings()).singleElement().matches(item -> !item.urgent());
    }
    if (kind.isEmpty()) {
      assertThat(Internals.of(host.varve).vmSchedules().stored())
          .as("the retention of the drive that was away at first")
          .anyMatch(each -> each.subject().name().equals("a/root"));
    }

    mount("stranger");
    Host other = bed.newHost("kvm2");
    if (kind.isEmpty()) {
      other.varve.pools().create(PoolSpec.virtual("c", bed.mountPoint));
    } else {
      other.call(
          BackupOperations.ADD_REPOSITORY,
          AddRepository.of("c", bed.mountPoint.toString()).password("x").build());
    }
    List<String> before = listing();
    assertThat(nextDay().exitCode()).isZero();
    assertThat(listing()).isEqualTo(before);
    assertThat(bed.findings())
        .hasSize(2)
        .allMatch(item -> item.message().contains("unknown drive") && !item.urgent())
        .allMatch(
            item -> item.fix().description().contains(kind.isEmpty() ? "pool rescan" : "repo add"));
    assertThat(bed.log(HookEvent.FAILURE)).isEmptyFile();
  }

  @ParameterizedTest
  @ValueSource(strings = {"usb", "repo::usb"})
  void anInterruptedUpdateCountsOnlyAsFarAsItGot(String to) throws IOException {
    shop = Guest.create(host, "main", "web", "web", List.of("web"));
    add("a", to);
    bed.protect(ProtectVm.of("web").keep("9d").to(List.of(to)).away(List.of("7d")));
    mount(null);
    for (int day = 1; day <= 6; day++) {
      nextDay();
    }

    mount("a");
    File stored = bed.mountPoint.resolve(to.equals("usb") ? "layers" : "snapshots").toFile();
    int before = stored.list().length;
    bed.onClock =
        () ->
            removeIf(Objects.requireNonNullElse(stored.list(), new String[0]).length >= before + 3);
    bed.upkeep();
    bed.onClock = () -> {};
    assertThat(bed.drives()).containsEntry(to, DriveState.AWAY);

    bed.pass(DAY.multipliedBy(5));
    bed.upkeep();
    assertThat(bed.drives()).as("it has day 3 on day 11").containsEntry(to, DriveState.OVERDUE);
  }

  @Test
  void aDriveThatIsRemovedJustAfterItsTransferIsNoFailure() throws IOException {
    add("a", "usb");
    bed.protect(
        ProtectVm.of("shop").keep("2d").destKeep("3d").to(List.of("usb")).away(List.of("7d")));
    // The audit log reads the clock for a transfer that has ended.
    bed.onClock =
        () ->
            removeIf(
                StackWalker.getInstance()
                    .walk(frames ->
                        frames.anyMatch(frame ->
                            frame.getClassName().endsWith(".UpkeepLog")
                                && frame.getMethodName().equals("replicated"))));

    UpkeepReport report = nextDay();

    assertThat(mounted).isNull();
    assertThat(report.exitCode()).as("%s", report).isZero();
    assertThat(bed.mountPoint).isEmptyDirectory();
  }

  private synchronized void removeIf(boolean condition) {
    try {
      if (condition && mounted != null) {
        mount(null);
      }
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  @Test
  void aSecondNameForOneDriveIsRefused() throws IOException {
    add("a", "repo::a");
    assertThatThrownBy(() -> bed.add("repo::c", bed.mountPoint, false))
        .hasMessageContaining("already added as repository 'a'");
    add("b", "repo::b");
    Map<String, ?> recreate =
        Map.of(
            "repository",
            "a",
            "location",
            bed.mountPoint.toString(),
            "password",
            Restic.PASSWORD,
            "recreate",
            true);
    assertThatThrownBy(() -> DriveBed.call(host, BackupOperations.ADD_REPOSITORY, recreate))
        .hasMessageContaining("already added as repository 'b'");
  }

  private List<String> listing() throws IOException {
    try (Stream<Path> files = Files.walk(bed.mountPoint)) {
      return files.map(file -> file + " " + file.toFile().lastModified()).sorted().toList();
    }
  }

  @Test
  void onlyTheNamedDestinationMayBeAway() throws IOException {
    add("a", "usb");
    bed.add("fixed", folder.resolve("fixed"), false);
    ProtectVmBuilder request = ProtectVm.of("shop").keep("2d").to(List.of("usb", "fixed"));
    for (String invalid : List.of("other=3d", "12m", "soon")) {
      assertThat(OpsBed.refusal(() -> bed.protect(request.away(List.of(invalid)))))
          .isEqualTo("usage");
    }
    bed.protect(request.away(List.of("usb=3d")));
    mount(null);
    Folders.delete(folder.resolve("fixed"));

    assertThat(nextDay().events())
        .filteredOn(each -> each.kind() == UpkeepEventKind.FAILED)
        .hasSize(1);
    assertThat(host.problems()).extracting(AttentionItem::subject).containsExactly("fixed");
    mount("a");
  }

  @Test
  void aBackupHostMayBeAway() throws IOException {
    Host nas = bed.newHost("nas");
    bed.protect(ProtectVm.of("shop").keep("2d").to(List.of("nas:main")).away(List.of("36h")));
    Files.move(nas.folder.resolve("main"), folder.resolve("off"));

    assertThat(nextDay().exitCode()).isZero();
    assertThat(bed.drives()).containsEntry("nas:main", DriveState.AWAY);
    nextDay();
    assertThat(host.problems())
        .extracting(AttentionItem::code)
        .containsExactly(FindingCode.DESTINATION_AWAY);

    Files.move(folder.resolve("off"), nas.folder.resolve("main"));
    bed.upkeep();
    assertThat(bed.findings()).isEmpty();
  }

  @Test
  void theBaseOfAnAbsentDriveDoesNotOverfillTheChain() throws IOException {
    shop.domain.layerLimit = 7;
    add("a", "usb");
    bed.add("fixed", folder.resolve("fixed"), false);
    bed.protect(
        ProtectVm.of("shop").keep("5d").to(List.of("usb", "fixed")).away(List.of("usb=14d")));
    mount(null);

    for (int day = 0; day < 6; day++) {
      nextDay();
      assertThat(host.varve.disks().show(shop.address("vda")).depth()).isLessThan(7);
    }
    assertThat(host.problems()).isEmpty();
  }

  @Test
  void aPoolWithOriginalsKeepsItsPath() throws IOException {
    Path main = host.folder.resolve("main");
    Files.move(main, folder.resolve("unmounted"));
    assertThatThrownBy(() -> bed.add("second", main, false))
        .isInstanceOf(AlreadyExistsException.class);
  }

  @Test
  void aRuleGivesItsLimitToNewDomains() throws IOException {
    try (PolicyBed rules = new PolicyBed(Files.createDirectory(folder.resolve("rules")))) {
      Files.move(folder.resolve("rules/usb"), folder.resolve("unplugged"));
      rules.rule(Map.of("keep", "2d", "to", List.of("usb"), "away", List.of("2w")));
      rules.define("web");

      UpkeepReport report = rules.ops.call(ScheduleOperations.UPKEEP, new RunUpkeep(null, false));

      assertThat(report.exitCode()).as("%s", report).isZero();
      assertThat(rules.policy("web").get(ProtectionSetting.AWAY))
          .isEqualTo(new PolicySetting(ProtectionSetting.AWAY, List.of("14d"), SettingOrigin.RULE));
      assertThat(rules.findings(FindingCode.DESTINATION_AWAY))
          .singleElement()
          .matches(item -> !item.urgent());
    }
  }
}
