// SPDX-License-Identifier: Apache-2.0
package io.varve.server.takeover;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.tuple;

import io.varve.api.audit.AuditOperations;
import io.varve.api.audit.ReadAudit;
import io.varve.api.cluster.ClusterOperations;
import io.varve.api.cluster.LeaveCluster;
import io.varve.api.cluster.RemoveMember;
import io.varve.api.cluster.RestartSetting;
import io.varve.api.cluster.SetVm;
import io.varve.api.doctor.DoctorOperations;
import io.varve.api.doctor.ExaminePool;
import io.varve.api.doctor.Finding;
import io.varve.api.hook.HookEvent;
import io.varve.api.hook.HookOperations;
import io.varve.api.hook.SetHook;
import io.varve.api.host.HostTakenOver;
import io.varve.api.host.TakeOverHost;
import io.varve.api.host.TakeoverOperations;
import io.varve.api.host.TakeoverPlan;
import io.varve.api.metrics.Gauge;
import io.varve.api.metrics.MetricsOperations;
import io.varve.api.metrics.ReadMetrics;
import io.varve.api.migration.BeginMaintenance;
import io.varve.api.migration.EndMaintenance;
import io.varve.api.migration.MigrateVm;
import io.varve.api.migration.MigrationOperations;
import io.varve.api.migration.ShowMaintenancePlan;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.system.FindingCode;
import io.varve.api.system.SystemRequest;
import io.varve.api.vm.RevertVm;
import io.varve.api.vm.SnapshotVm;
import io.varve.api.vm.StopVm;
import io.varve.api.vm.VmOperations;
import io.varve.api.vm.VmRequest;
import io.varve.catalog.SqliteCatalog;
import io.varve.engine.DiskAddress;
import io.varve.engine.EngineConfig;
import io.varve.engine.Varve;
import io.varve.engine.file.AtomicFile;
import io.varve.engine.shared.DiskOwner;
import io.varve.engine.shared.FirmwareCopy;
import io.varve.engine.shared.TakeoverPolicy;
import io.varve.engine.view.Internals;
import io.varve.ops.cluster.ClusterView;
import io.varve.ops.failover.VmRecord;
import io.varve.ops.json.ApiJson;
import io.varve.server.cluster.ClusterBed;
import io.varve.server.cluster.HostFindings;
import io.varve.server.takeover.TakeoverRecords.VmReport;
import io.varve.server.takeover.TakeoverRecords.VmState;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.Assertions;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.io.TempDir;

/// The life of two VMs on three hosts with real etcd and libvirt daemons. Each test continues from
/// the state that the previous one has left.
@Tag("cluster")
@Tag("libvirt")
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
@Tag("essential")
class VmRecordsIT {
  private VmBed bed;
  private Path notifications;

  @BeforeAll
  void start(@TempDir Path folder) throws IOException {
    bed = new VmBed(folder);
    bed.start();
    bed.add(1, "web");
    bed.add(1, "db");
    notifications = folder.resolve("notifications");
    bed.host(3)
        .call(
            HookOperations.SET,
            new SetHook(
                "tell",
                HookEvent.FAILURE,
                null,
                "/bin/cat >>" + notifications,
                null,
                null,
                false,
                List.of(),
                null,
                null,
                null,
                null,
                null));
  }

  @AfterAll
  void stop() throws IOException {
    if (bed != null) {
      bed.close();
    }
  }

  static String contents(Path file) {
    try {
      return Files.exists(file) ? Files.readString(file) : "";
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private List<String> auditedEvents(int host) {
    return bed
        .host(host)
        .call(
            AuditOperations.READ,
            new ReadAudit(null, null, null, null, "cluster", null, null, false))
        .records()
        .stream()
        .map(each -> each.operation() + " " + each.subject())
        .toList();
  }

  private List<String> findings() {
    return bed
        .host(3)
        .call(DoctorOperations.EXAMINE_POOL, new ExaminePool("p", false, false))
        .pools()
        .getFirst()
        .ailments()
        .stream()
        .map(Finding::problem)
        .toList();
  }

  private VmRecord awaitRunning(String vm) {
    return bed.await(vm, "runs", each -> each.isRunning(bed.host(3).cluster().view()));
  }

  private HostTakenOver takeOver(int host, int by) {
    return bed.host(by)
        .call(TakeoverOperations.TAKE_OVER, new TakeOverHost("h" + host, true, List.of(), 10));
  }

  @Test
  @Order(1)
  void aCrashIsReportedOrRepairedAndARequestedStopIsNot() throws IOException {
    bed.host(3).command(ClusterOperations.SET_VM, new SetVm("db", RestartSetting.ON, 10));
    bed.await("web", "is recorded", _ -> true);
    for (String vm : List.of("web", "db")) {
      bed.host(3).command(VmOperations.START, new VmRequest(vm));
      bed.crash(1, vm);
    }

    bed.await("web", "is reported", vm -> vm.run().problem() != null);
    ClusterBed.await("db is restarted", () -> bed.query(1, "domstate", "db").equals("running"));
    assertThat(bed.domains(1)).containsExactly("db");
    assertThat(findings()).singleElement().asString().contains("VM 'web' should run");
    assertThat(bed.host(3).command(ProtectionOperations.STATUS, new SystemRequest()).attention())
        .anyMatch(item -> item.message().contains("stopped unexpectedly"));
    assertThat(bed.host(3).command(MetricsOperations.READ, new ReadMetrics()))
        .filteredOn(gauge -> gauge.name().equals("varve_cluster_vm_failed"))
        .flatExtracting(Gauge::samples)
        .containsExactly(
            new Gauge.Sample(Map.of("vm", "db"), 0), new Gauge.Sample(Map.of("vm", "web"), 1));

    HostFindings reported = new HostFindings(bed.host(2));
    reported.follow(reported.only(FindingCode.VM_NOT_RUNNING).fix(), VmOperations.START);
    bed.crash(1, "web");
    reported.follow(
        reported.only(FindingCode.VM_NOT_RUNNING).alternatives().getFirst(), VmOperations.STOP);
    assertThat(findings()).isEmpty();
    awaitRunning("db");
    bed.libvirt(1).virsh("destroy", "db").ok();
    bed.await("db", "is off as wanted", vm -> !vm.run().wanted());
  }

  @Test
  @Order(2)
  void theVmsThatAHostsShutdownHasStoppedComeBackInOrder() throws IOException {
    Internals.of(bed.host(1).varve())
        .takeovers()
        .setPolicy("p", new TakeoverPolicy(TakeoverPolicy.Mode.RESTART, Duration.ofHours(1)));
    bed.setSystemState("stopping");
    for (String vm : List.of("web", "db")) {
      bed.host(1).call(VmOperations.START, new VmRequest(vm));
      bed.libvirt(1).virsh("destroy", vm).ok();
    }
    for (String vm : List.of("web", "db")) {
      assertThat(bed.await(vm, "is seen off", each -> each.run().boot() == null).run().wanted())
          .isTrue();
    }
    bed.host(1).call(ClusterOperations.SET_VM, new SetVm("web", null, 5));

    bed.setSystemState("running");

    awaitRunning("web");
    awaitRunning("db");
    assertThat(domainId("web")).isLessThan(domainId("db"));
  }

  private int domainId(String vm) {
    return Integer.parseInt(bed.query(1, "domid", vm));
  }

  /// `db` is known only by the copy of an earlier release, and a domain of its name keeps the
  /// acting host from defining it. That host then fails too.
  @Test
  @Order(3)
  void aSecondFailureDuringATakeoverLosesNoDefinition() throws IOException {
    ClusterBed.await(
        "h1 has claimed the disks",
        () ->
            Internals.of(bed.host(3).varve()).owners().list().stream()
                .allMatch(DiskOwner::isExclusive));
    bed.stop(1);
    bed.crash(1, "web");
    bed.crash(1, "db");
    VmRecord db = bed.record("db").orElseThrow();
    bed.records().delete(bed.records().get(db.id()).orElseThrow());
    new TakeoverRecords(bed.host(3).cluster().store())
        .putVm(db.host(), new VmReport("db", db.vm(), VmState.AT_HOME, false, null));
    bed.libvirt(2).define("db");

    assertThat(takeOver(1, 2).vms())
        .extracting(HostTakenOver.Vm::name, HostTakenOver.Vm::started, HostTakenOver.Vm::host)
        .containsExactly(tuple("db", false, "h2"), tuple("web", true, "h2"));
    bed.host(2).stop();
    bed.crash(2, "web");
    bed.host(1).start();
    bed.host(3).awaitSeeing(bed.host(2), false);
    assertThat(takeOver(2, 3).vms()).hasSize(2).allMatch(HostTakenOver.Vm::started);

    assertThat(bed.domains(3)).containsExactlyInAnyOrder("web", "db");
    bed.resume(2);
    ClusterBed.await("h1 removes its copies", () -> bed.domains(1, "--all").isEmpty());
    TakeoverRecords marks = new TakeoverRecords(bed.host(3).cluster().store());
    ClusterBed.await(
        "h2 removes its copy", () -> marks.vms(bed.host(2).cluster().hostId()).isEmpty());
    assertThat(bed.domains(2, "--all")).as("the other domain of that name").containsExactly("db");
  }

  @Test
  @Order(4)
  void takeoversAndFailedRestartsReachTheHooksAndTheAuditLogOfEveryHost() {
    for (int host = 1; host <= 3; host++) {
      int number = host;
      ClusterBed.await(
          "the audit log of h" + host,
          () ->
              auditedEvents(number)
                  .containsAll(
                      List.of("hostFailed host h1", "hostFailed host h2", "vmFailed VM db")));
    }
    ClusterBed.await("the hook", () -> contents(notifications).contains("taken over by h3"));
    assertThat(contents(notifications)).contains("h2 cannot define it", "\"vm:web\"");
  }

  @Test
  @Order(5)
  void maintenanceMovesAVmThatIsOffAndNamesAnUnregisteredDomain() throws IOException {
    bed.add(1, "idle");
    bed.libvirt(1).define("stray", bed.createDisk(1, "stray"));
    bed.await("idle", "is recorded", _ -> true);
    assertThat(
            bed.host(3)
                .call(MigrationOperations.PLAN_MAINTENANCE, new ShowMaintenancePlan("h1", "h2"))
                .vms())
        .containsExactly(new TakeoverPlan.Vm("idle", null, "h2", true));

    assertThatThrownBy(() ->
            bed.host(3)
                .call(MigrationOperations.BEGIN_MAINTENANCE, new BeginMaintenance("h1", "h2")))
        .hasMessageContaining("1 of its VMs have moved, but: domain 'stray' uses a shared disk");

    assertThat(bed.domains(2, "--all")).contains("idle");
    ClusterBed.await("h1 removes its copy", () -> bed.domains(1, "--all").equals(List.of("stray")));
    bed.host(3).call(MigrationOperations.END_MAINTENANCE, new EndMaintenance("h1"));
    assertThatThrownBy(() -> bed.host(1).call(ClusterOperations.LEAVE, new LeaveCluster(false)))
        .hasMessageContaining("the unregistered domain 'stray'");
  }

  @Test
  @Order(6)
  void aVmThatIsOffIsSnapshottedAndMovedWhileItsHostIsDown() throws IOException {
    bed.stop(2);
    assertThatThrownBy(
            () -> bed.host(3).call(ClusterOperations.REMOVE, new RemoveMember("h2", false)))
        .hasMessageContaining("still has VM 'idle'");

    bed.host(1)
        .command(
            VmOperations.SNAPSHOT,
            ApiJson.read("{\"vm\":\"idle\",\"name\":\"s\"}", SnapshotVm.class));
    assertThat(bed.domains(1, "--all")).contains("idle");
    bed.host(3).call(MigrationOperations.MIGRATE, new MigrateVm("idle", "h3"));

    assertThat(bed.libvirt(3).virsh("dumpxml", "idle").ok().out())
        .contains(bed.host(3).varve().disks().path(DiskAddress.parse("p/idle")).toString());
    // A returning server may point its copy at the new layer before it gives the copy up.
    Path home = bed.host(2).home;
    try (Varve returning = Varve.open(EngineConfig.of(home, SqliteCatalog.ofHome(home)))) {
      Internals.of(returning).owners().monitor().accept(Assertions::fail);
    }
    assertThat(bed.query(2, "domblklist", "idle")).isEqualTo(bed.query(3, "domblklist", "idle"));
    bed.resume(2);
    ClusterBed.await("h2 removes its copy", () -> !bed.domains(2, "--all").contains("idle"));
    assertThat(home.resolve("moved")).as("after moves without a change").doesNotExist();
  }

  @Test
  @Order(7)
  void aVmIsRevertedWhileItsServerIsDownUnlessItRunsAndItsChangesAreKept() throws IOException {
    bed.host(3).call(MigrationOperations.MIGRATE, new MigrateVm("idle", "h2"));
    ClusterBed.await("h3 removes its copy", () -> !bed.domains(3, "--all").contains("idle"));
    DiskAddress disk = DiskAddress.parse("p/idle");
    Path before = bed.host(3).varve().disks().path(disk);
    bed.stop(2);
    bed.libvirt(2).virsh("start", "idle").ok();
    assertThatThrownBy(() -> bed.host(3).command(VmOperations.STOP, new StopVm("idle", true, null)))
        .hasMessageContaining("a process writes");
    assertThatThrownBy(() -> bed.host(3).command(VmOperations.START, new VmRequest("idle")))
        .hasMessageContaining("a process writes");
    assertThat(bed.record("idle").orElseThrow().isArriving()).isFalse();
    bed.libvirt(2).virsh("destroy", "idle").ok();
    bed.libvirt(2).virsh("desc", "idle", "--config", "changed meanwhile").ok();

    bed.host(3).command(VmOperations.REVERT, RevertVm.of("idle", "s").build());

    Path after = bed.host(3).varve().disks().path(disk);
    assertThat(after).isNotEqualTo(before);
    assertThat(bed.query(3, "dumpxml", "idle")).contains(after.toString());
    assertThat(Internals.of(bed.host(1).varve()).owners().of(disk).host().name()).isEqualTo("h3");
    bed.resume(2);
    ClusterBed.await("h2 removes its copy", () -> !bed.domains(2, "--all").contains("idle"));
    try (Stream<Path> kept = Files.list(bed.host(2).home.resolve("moved"))) {
      assertThat(contents(kept.findFirst().orElseThrow().resolve("definition.xml")))
          .contains("changed meanwhile");
    }
    ClusterBed.await(
        "the hook", () -> contents(notifications).contains("without the last changes"));
  }

  @Test
  @Order(8)
  void aTakeoverLeavesASavedVmOff() throws IOException {
    bed.add(2, "saved");
    bed.await("saved", "is recorded", _ -> true);
    bed.host(2).call(VmOperations.START, new VmRequest("saved"));
    bed.libvirt(2).virsh("managedsave", "saved").ok();
    bed.await("saved", "is seen off", vm -> vm.run().saved());
    bed.stop(2);

    assertThat(takeOver(2, 1).vms())
        .extracting(HostTakenOver.Vm::name, HostTakenOver.Vm::started)
        .containsExactly(tuple("saved", false));

    bed.resume(2);
    ClusterBed.await("h2 removes its copy", () -> !bed.domains(2, "--all").contains("saved"));
    bed.libvirt(1).virsh("undefine", "saved").ok();
    bed.await("saved", "is reported", vm -> vm.run().problem() != null);
    bed.host(1).call(VmOperations.REMOVE, new VmRequest("saved"));
    ClusterBed.await("the record is deleted", () -> bed.record("saved").isEmpty());
  }

  @Test
  @Order(8)
  void aSavedVmOwnsItsDiskAlthoughItsServerNeverSawItRun() throws IOException {
    bed.add(2, "unseen");
    bed.await("unseen", "is recorded", _ -> true);
    DiskAddress disk = DiskAddress.parse("p/unseen");
    bed.stop(2);
    bed.libvirt(2).virsh("start", "unseen").ok();
    bed.libvirt(2).virsh("managedsave", "unseen").ok();

    bed.resume(2);

    bed.await("unseen", "is seen saved", vm -> vm.run().saved());
    assertThat(Internals.of(bed.host(3).varve()).owners().of(disk).isExclusive()).isTrue();
    bed.libvirt(2).virsh("undefine", "unseen", "--managed-save").ok();
    bed.host(2).call(VmOperations.REMOVE, new VmRequest("unseen"));
    ClusterBed.await("the record is deleted", () -> bed.record("unseen").isEmpty());
  }

  @Test
  @Order(9)
  void aDiskThatWasSwappedWhileTheServerWasDownIsAChangeToKeep(@TempDir Path folder)
      throws IOException {
    bed.add(2, "swap");
    bed.await("swap", "is recorded", _ -> true);
    String own = bed.host(3).varve().disks().path(DiskAddress.parse("p/swap")).toString();
    String other = bed.createDisk(3, "other").toString();
    bed.stop(2);
    String edited = bed.query(2, "dumpxml", "swap").replace(own, other);
    bed.libvirt(2)
        .virsh("define", Files.writeString(folder.resolve("xml"), edited).toString())
        .ok();

    bed.host(1).call(MigrationOperations.MIGRATE, new MigrateVm("swap", "h1"));
    bed.resume(2);

    ClusterBed.await("h2 removes its copy", () -> !bed.domains(2, "--all").contains("swap"));
    try (Stream<Path> kept = Files.list(bed.host(2).home.resolve("moved"))) {
      assertThat(kept.map(each -> contents(each.resolve("definition.xml"))))
          .anyMatch(xml -> xml.contains(other));
    }
    bed.host(1).call(VmOperations.REMOVE, new VmRequest("swap"));
    ClusterBed.await("the record is deleted", () -> bed.record("swap").isEmpty());
  }

  @Test
  @Order(21)
  void aVmThatCannotStartMovesToAnotherHost() throws IOException {
    Path hook = bed.libvirt(3).hooks().resolve("qemu.d/refuse");
    Files.createDirectories(hook.getParent());
    Files.writeString(hook, "#!/bin/sh\n[ \"$1 $2\" != 'web prepare' ]\n");
    Files.setPosixFilePermissions(hook, PosixFilePermissions.fromString("rwxr-xr-x"));
    bed.libvirt(3).restart();
    bed.crash(3, "web");

    bed.await("web", "is reported", vm -> vm.run().problem() != null);
    assertThat(findings()).anyMatch(each -> each.contains("h3 cannot start it"));
    assertThat(awaitRunning("web").host()).isNotEqualTo(bed.host(3).cluster().hostId());
    ClusterBed.await("h3 removes its copy", () -> !bed.domains(3, "--all").contains("web"));
    Files.delete(hook);
  }

  @Test
  @Order(22)
  void aVoterWithADamagedLogIsReportedAndRebuilt() throws IOException {
    Path log;
    try (Stream<Path> files =
        Files.list(bed.host(2).home.resolve("cluster/etcd/data/member/wal"))) {
      log =
          files.filter(file -> file.toString().endsWith(".wal")).sorted().findFirst().orElseThrow();
    }
    try (RandomAccessFile file = new RandomAccessFile(log.toFile(), "rw")) {
      file.seek(600);
      file.writeBytes("damaged".repeat(9));
    }
    Path marker = Files.createFile(log.getParent().resolveSibling("old"));
    bed.host(2).etcd().forEach(ProcessHandle::destroyForcibly);

    ClusterBed.await(
        "a finding",
        () -> findings().stream().anyMatch(each -> each.contains("voter 'h2' is failing")));
    HostFindings reported = new HostFindings(bed.host(3));
    ClusterBed.await("the status", () -> reported.has(FindingCode.MEMBER_DEGRADED));
    ClusterBed.await("the rebuild", () -> Files.notExists(marker));
    ClusterBed.await(
        "three healthy voters",
        () -> {
          ClusterView view = bed.host(3).cluster().view();
          return view.voters().size() == 3 && view.etcdProblems().isEmpty();
        });
    ClusterBed.await("the finding goes", () -> !reported.has(FindingCode.MEMBER_DEGRADED));
    bed.host(1).kill();
    bed.host(3).awaitSeeing(bed.host(1), false);
  }

  /// `ClusterOutagesIT` starts a guest from such a copy, on hosts with their own libvirt folders.
  @Test
  @Order(30)
  void uefiVariablesAreCopiedUntilTheVmIsRemovedAndAChangedCopyIsRefused(@TempDir Path folder)
      throws IOException {
    Path variables = Files.writeString(folder.resolve("vars.fd"), "first");
    String xml =
        """
        <domain type='qemu'>
          <name>uefi</name><memory unit='MiB'>64</memory><features><acpi/></features>
          <os>
            <type arch='x86_64' machine='pc'>hvm</type><nvram>%s</nvram>
            <loader readonly='yes' type='pflash'>/usr/share/OVMF/OVMF_CODE.fd</loader>
          </os>
          <devices>
            <disk type='file'><driver type='qcow2'/><source file='%s'/><target dev='vda'/></disk>
          </devices>
        </domain>
        """
            .formatted(variables, bed.createDisk(3, "uefi"));
    bed.libvirt(3).virsh("define", Files.writeString(folder.resolve("xml"), xml).toString()).ok();
    bed.register(3, "uefi");
    FirmwareCopy first = bed.await("uefi", "is copied", each -> each.firmware() != null).firmware();
    AtomicFile.of(variables).write("second");
    VmRecord vm = bed.await("uefi", "is copied again", each -> !first.equals(each.firmware()));
    Path copy = bed.pool().resolve("firmware/" + vm.id() + "-" + vm.firmware().digest());
    assertThat(contents(copy)).endsWith("second");

    Files.writeString(copy, contents(copy).replace("second", "forged"));
    assertThatThrownBy(() ->
            Internals.of(bed.host(3).varve())
                .takeovers()
                .restoreFirmware(vm.id(), vm.vm(), vm.firmware()))
        .hasMessageContaining("does not match its digest");

    bed.host(3).call(VmOperations.REMOVE, new VmRequest("uefi"));
    ClusterBed.await("the record is deleted", () -> bed.record("uefi").isEmpty());
    assertThat(copy.getParent()).isEmptyDirectory();
  }
}
