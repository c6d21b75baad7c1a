// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.Observer;
import io.varve.api.Role;
import io.varve.api.backup.AddRepository;
import io.varve.api.backup.BackupOperations;
import io.varve.api.backup.ListBackups;
import io.varve.api.backup.StoredBackup;
import io.varve.api.copy.CopyOperations;
import io.varve.api.copy.ForgetReplicas;
import io.varve.api.metrics.MetricsOperations;
import io.varve.api.protection.Domain;
import io.varve.api.protection.ProtectVm;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.protection.ProtectionPart;
import io.varve.api.protection.ProtectionReport;
import io.varve.api.protection.ProtectionStep;
import io.varve.api.protection.Status;
import io.varve.api.protection.UnprotectVm;
import io.varve.api.recovery.ListRestorableVms;
import io.varve.api.recovery.RestorableSnapshot;
import io.varve.api.recovery.RestoreOperations;
import io.varve.api.schedule.RunUpkeep;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.api.schedule.SetSchedule;
import io.varve.api.system.AttentionItem;
import io.varve.api.system.Protection;
import io.varve.api.system.SystemRequest;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.view.Internals;
import io.varve.ops.OpsBed;
import io.varve.ops.json.ApiJson;
import io.varve.ops.machine.LibvirtWarnings;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import java.util.concurrent.CancellationException;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ProtectionTest {
  @TempDir Path folder;
  private Instant now = Instant.parse("2026-03-02T10:05:00Z");
  private OpsBed bed;
  private SimulatedLibvirt.Daemon libvirt;

  @BeforeEach
  void open() throws IOException {
    bed = new OpsBed(folder, () -> now);
    bed.pool("main", "a", "b", "other");
    bed.pool("usb");
    bed.pool("spare");
    libvirt = new SimulatedLibvirt.Daemon(folder.resolve("libvirt"), UUID::randomUUID);
    SimulatedDomain shop = libvirt.define("shop", null);
    shop.files.putAll(Map.of("vda", file("main/a"), "vdb", file("main/b")));
    Files.writeString(shop.variables, "variables");
    bed.varve().vms().add("shop", shop.address);
  }

  @AfterEach
  void close() throws IOException {
    libvirt.close();
    bed.close();
  }

  private Path file(String disk) {
    return bed.varve().disks().path(DiskAddress.parse(disk));
  }

  private ProtectionReport protect(String keep, String... to) {
    return bed.call(ProtectionOperations.PROTECT, request(keep, false, to));
  }

  private static ProtectVm request(String keep, boolean dryRun, String... to) {
    return ProtectVm.of("shop").keep(keep).to(List.of(to)).dryRun(dryRun).build();
  }

  private Status status() {
    return bed.call(ProtectionOperations.STATUS, new SystemRequest());
  }

  private Protection protection() {
    return status().vms().getFirst().protection();
  }

  private int snapshots(String disk) {
    return bed.varve().snapshots().list(DiskAddress.parse(disk)).size();
  }

  private void upkeep() {
    assertThat(bed.call(ScheduleOperations.UPKEEP, new RunUpkeep(null, false)).ok()).isTrue();
  }

  private List<String> lapsed() {
    return bed
        .call(
            MetricsOperations.READ,
            ApiJson.mapper().convertValue(Map.of(), MetricsOperations.READ.requestType()))
        .stream()
        .filter(gauge -> gauge.name().equals("varve_protection_lapsed"))
        .flatMap(gauge -> gauge.samples().stream())
        .map(sample -> sample.labels().get("kind") + " " + sample.labels().get("name"))
        .toList();
  }

  /// Adds a protected VM with one disk, on its own daemon.
  private void protectNeighbour(SimulatedLibvirt.Daemon daemon) throws IOException {
    SimulatedDomain web = daemon.define("web", null);
    web.files.put("vda", file("main/other"));
    Files.writeString(web.variables, "variables");
    bed.varve().vms().add("web", web.address);
    ProtectVm request = ProtectVm.of("web").keep("7d").to(List.of("usb")).build();
    assertThat(bed.call(ProtectionOperations.PROTECT, request).ok()).isTrue();
    daemon.connections.set(0);
  }

  @Test
  void aPlanAsksNoOtherVmAndTheMetricsRepeatNoQuery() throws IOException {
    try (var other = new SimulatedLibvirt.Daemon(folder.resolve("second"), UUID::randomUUID)) {
      protectNeighbour(other);
      bed.call(ProtectionOperations.PROTECT, request("7d", true, "usb"));
      assertThat(other.connections).hasValue(0);
      assertThat(lapsed()).isEmpty();
      assertThat(other.connections)
          .as("for the VM, for libvirt's snapshots of it, and for the daemon's hook")
          .hasValue(3);
    }
  }

  @Test
  void theScheduledSnapshotsOfOtherDisksDoNotRaiseTheLayerBudget() throws IOException {
    protectNeighbour(libvirt);
    assertThat(LibvirtWarnings.unscheduledLayers(bed.varve(), "main/a", 5)).isEqualTo(5);
    assertThat(LibvirtWarnings.unscheduledLayers(bed.varve(), "main/other", 5)).isEqualTo(4);
  }

  @Test
  void oneRequestSchedulesSnapshotsAndReplicatesOnlyThatVm() {
    bed.call(
        ScheduleOperations.SET,
        new SetSchedule("main/other", "3d", null, null, null, null, null, null));

    assertThat(protect("7d", "usb").ok()).isTrue();

    assertThat(List.of("main/a", "main/b", "usb/a", "usb/b"))
        .allMatch(disk -> snapshots(disk) == 1);
    assertThat(snapshots("main/other")).isZero();
    assertThat(Internals.of(bed.varve()).integrity().status("main").schedule()).isNotNull();
    assertThat(protection())
        .isEqualTo(new Protection("7d", List.of("usb"), null, null, List.of(), false));
    assertThat(status().ok()).isTrue();
    assertThat(bed.call(RestoreOperations.LIST_VMS, new ListRestorableVms(null)))
        .singleElement()
        .satisfies(replica -> {
          assertThat(replica.source()).isEqualTo("usb/shop");
          assertThat(replica.snapshots()).singleElement().matches(RestorableSnapshot::current);
        });
  }

  @Test
  void protectionCostsTheStatusNoConnectionsToLibvirt() {
    libvirt.connections.set(0);
    status();
    int without = libvirt.connections.get();
    protect("7d", "usb");

    libvirt.connections.set(0);
    assertThat(protection().keep()).isEqualTo("7d");
    assertThat(libvirt.connections.get()).isPositive().isEqualTo(without);
  }

  @Test
  void aPlanAndARefusalChangeNothing() {
    assertThat(bed.call(ProtectionOperations.PROTECT, request("7d", true, "usb")).steps())
        .extracting(ProtectionStep::part)
        .containsExactly(
            ProtectionPart.SCHEDULE,
            ProtectionPart.SCRUB,
            ProtectionPart.SCRUB,
            ProtectionPart.SNAPSHOT,
            ProtectionPart.REPLICA,
            ProtectionPart.RETENTION);
    assertThat(OpsBed.refusal(() -> protect("7d", "missing"))).contains("pool-not-found");
    assertThat(OpsBed.refusal(() -> protect("7d", "main"))).contains("usage");
    assertThat(OpsBed.refusal(() -> protect("often"))).contains("usage");
    assertThat(OpsBed.refusal(() -> protect(null))).contains("usage");

    assertThat(bed.varve().schedules().list()).isEmpty();
    assertThat(bed.varve().copies().followed()).isEmpty();
    assertThat(snapshots("main/a")).isZero();
  }

  @Test
  void aDisksOwnScheduleIsRefused() {
    bed.call(
        ScheduleOperations.SET,
        new SetSchedule("main/b", "none", null, null, null, null, null, null));

    assertThat(OpsBed.refusal(() -> protect("7d"))).contains("vm-refused");
  }

  @Test
  void aRepeatChangesOnlyWhatItNames() {
    protect("7d", "usb");

    protect("3d");
    assertThat(protection())
        .isEqualTo(new Protection("3d", List.of("usb"), null, null, List.of(), false));
    protect(null, "spare");
    assertThat(protection())
        .isEqualTo(new Protection("3d", List.of("spare"), null, null, List.of(), false));
    protect(null, "none");
    assertThat(protection())
        .isEqualTo(new Protection("3d", List.of(), null, null, List.of(), false));
    assertThat(List.of("main/a", "usb/a", "spare/a")).allMatch(disk -> snapshots(disk) == 1);
  }

  @Test
  void theOldDestinationStaysUntilTheNewOneIsComplete() {
    protect("7d", "usb");
    bed.varve().disks().create("spare", "a", DiskSpec.of(1 << 20));

    assertThat(protect(null, "spare").ok()).isFalse();

    assertThat(protection().to()).contains("usb");
  }

  @Test
  void endingItKeepsTheData() {
    protect("1d", "usb");

    bed.call(ProtectionOperations.UNPROTECT, new UnprotectVm("shop", false));
    now = now.plus(Duration.ofDays(1));
    upkeep();

    assertThat(protection())
        .isEqualTo(new Protection(null, List.of(), null, null, List.of(), false));
    assertThat(List.of("main/a", "usb/a")).allMatch(disk -> snapshots(disk) == 1);
    assertThat(status().ok()).isTrue();
  }

  @Test
  void statusAndMetricsNoticeThatUpkeepDoesNotRun() {
    protect("7d", "usb");
    now = now.plus(Duration.ofHours(3));
    assertThat(status().attention())
        .extracting(AttentionItem::message)
        .contains("upkeep has not run for more than two hours");

    now = now.plus(Duration.ofDays(1));
    assertThat(status().ok()).isFalse();
    assertThat(lapsed()).containsExactly("schedule-failed shop");

    upkeep();
    assertThat(status().ok()).isTrue();
    assertThat(lapsed()).isEmpty();
  }

  @Test
  void aLongerRetentionExtendsThatOfTheBackups() {
    String location = folder.resolve("repository").toString();
    bed.call(
        BackupOperations.ADD_REPOSITORY,
        AddRepository.of("safe", location).password("password").build());
    protect("7d", "repo::safe");

    protect("30d");

    assertThat(bed.call(BackupOperations.LIST, new ListBackups("safe", null, null)).backups())
        .extracting(StoredBackup::keep)
        .containsExactly("30d");
  }

  @Test
  void aNewDiskOutsideThePoolsFailsUntilItIsExcluded() throws IOException {
    protect("7d", "usb");
    libvirt.find("shop").files.put("vdc", Files.write(folder.resolve("new.img"), new byte[512]));

    assertThat(status().ok()).isFalse();
    assertThat(bed.call(ScheduleOperations.UPKEEP, new RunUpkeep(null, false)).ok()).isFalse();
    assertThat(OpsBed.refusal(() -> protect("7d"))).contains("vm-refused");

    bed.call(ProtectionOperations.PROTECT, ProtectVm.of("shop").exclude(List.of("vdc")).build());
    upkeep();
    assertThat(status().ok()).isTrue();

    libvirt.find("shop").files.put("vdc", Files.write(folder.resolve("next.img"), new byte[512]));
    assertThat(status().ok()).as("another disk on the excluded device").isFalse();
  }

  @Test
  void aReplicaThatWasNeverCompletedIsNotOk() {
    bed.write("main/a", 0, 1 << 16);
    protect("7d");
    Observer cancelling =
        new Observer() {
          @Override
          public void progress(String phase, long doneBytes, long totalBytes) {
            throw new CancellationException();
          }
        };
    OpsBed.refusal(() ->
        bed.dispatcher()
            .dispatch(
                ProtectionOperations.PROTECT,
                request(null, false, "usb"),
                OpsBed.ADMIN,
                "id",
                cancelling));

    assertThat(status().ok()).isFalse();
    upkeep();
    assertThat(status().ok()).isTrue();
  }

  @Test
  void aNameOfTwoVmsIsRefused() {
    libvirt.define("shop", null);

    assertThat(OpsBed.refusal(() -> protect("7d"))).contains("vm-refused");
  }

  @Test
  void aPoolsScheduleWithoutDisksIsNoProblem() {
    bed.call(
        ScheduleOperations.SET,
        new SetSchedule("pool:spare", "3d", null, "100", null, null, null, null));

    assertThat(status().ok()).isTrue();
  }

  @Test
  void aLostDestinationIsNotOk() throws IOException {
    protect("7d", "usb");
    Files.move(folder.resolve("usb"), folder.resolve("unplugged"));

    assertThat(status().ok()).isFalse();
  }

  @Test
  void statusListsUnregisteredDomainsToAdministratorsOnly() {
    UUID id = UUID.fromString(libvirt.define("legacy", null).identity().id());

    assertThat(status().domains()).containsExactly(new Domain(libvirt.uri() + "#legacy", id));
    assertThat(
            bed.call(OpsBed.token(Role.VIEWER), ProtectionOperations.STATUS, new SystemRequest())
                .domains())
        .isEmpty();
  }

  @Test
  void theReplicationOfAVmWithoutFilesCanBeEnded() throws IOException {
    protect("7d", "usb");
    Files.delete(file("main/a"));
    Files.delete(file("main/b"));

    bed.call(CopyOperations.FORGET, new ForgetReplicas("vm:shop", "usb"));

    assertThat(bed.varve().copies().list()).isEmpty();
  }

  private List<String> restoreSources() {
    AttentionItem lost = status().attention().getFirst();
    return Stream.concat(Stream.of(lost.fix()), lost.alternatives().stream())
        .map(fix -> fix.arguments().get("source"))
        .filter(Objects::nonNull)
        .toList();
  }

  private void addRepository(boolean recreate) {
    bed.call(
        BackupOperations.ADD_REPOSITORY,
        ApiJson.mapper()
            .convertValue(
                Map.of(
                    "repository",
                    "safe",
                    "location",
                    folder + "/safe",
                    "password",
                    "secret",
                    "recreate",
                    recreate),
                AddRepository.class));
  }

  @Test
  void aLostVmIsOfferedEverySourceAndAFailingOneLast() throws IOException {
    addRepository(false);
    protect("7d", "repo::safe", "usb");
    Files.delete(file("main/a"));
    assertThat(restoreSources()).containsExactly("usb/shop", "repo::safe/shop");

    bed.varve().copies().failed(DiskAddress.parse("main/b"), "usb", "it is empty");
    assertThat(restoreSources()).containsExactly("repo::safe/shop", "usb/shop");
  }

  @Test
  void anEmptiedRepositoryIsRecreatedOnlyOnRequest() throws IOException {
    addRepository(false);
    protect("7d", "repo::safe");
    Files.move(folder.resolve("safe"), folder.resolve("gone"));
    Files.createDirectory(folder.resolve("safe"));
    bed.call(ScheduleOperations.UPKEEP, new RunUpkeep(null, false));
    assertThat(status().attention().getFirst().fix().description()).contains("--recreate");
    OpsBed.refusal(() -> addRepository(false));

    addRepository(true);
    upkeep();

    assertThat(status().ok()).isTrue();
    assertThat(folder.resolve("safe/snapshots")).isNotEmptyDirectory();
  }
}
