// SPDX-License-Identifier: Apache-2.0
package io.varve.server.takeover;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.backup.AddRepository;
import io.varve.api.backup.BackupOperations;
import io.varve.api.backup.CreateBackups;
import io.varve.api.cluster.ClusterOperations;
import io.varve.api.cluster.RebuildCluster;
import io.varve.api.cluster.RestartSetting;
import io.varve.api.cluster.SetVm;
import io.varve.api.copy.CopyOperations;
import io.varve.api.copy.ForgetReplicas;
import io.varve.api.copy.SendDisks;
import io.varve.api.doctor.DoctorOperations;
import io.varve.api.doctor.ExaminePool;
import io.varve.api.doctor.Finding;
import io.varve.api.hook.Hook;
import io.varve.api.hook.HookEvent;
import io.varve.api.hook.HookOperations;
import io.varve.api.hook.ListHooks;
import io.varve.api.hook.NameHook;
import io.varve.api.hook.SetHook;
import io.varve.api.host.TakeOverHost;
import io.varve.api.host.TakeoverOperations;
import io.varve.api.protection.ProtectVm;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.recovery.ScheduleVerification;
import io.varve.api.recovery.VerificationOperations;
import io.varve.api.schedule.RunUpkeep;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.api.vm.DeleteVm;
import io.varve.api.vm.VmOperations;
import io.varve.api.vm.VmRequest;
import io.varve.engine.Copies;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.view.Internals;
import io.varve.ops.cluster.ClusterStore;
import io.varve.ops.failover.VmRecord;
import io.varve.server.cluster.ClusterBed;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.io.TempDir;

/// A VM is protected once, and stays protected when its host fails. Each test continues from the
/// state that the previous one has left.
@Tag("cluster")
@Tag("libvirt")
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
class ClusterSettingsIT {
  private VmBed bed;
  private Path folder;

  @BeforeAll
  void start(@TempDir Path temporary) throws IOException {
    folder = temporary;
    bed = new VmBed(folder);
    bed.start();
    bed.add(1, "web");
    bed.await("web", "is recorded", _ -> true);
    for (int host = 1; host <= 3; host++) {
      ClusterStore store = bed.host(host).cluster().store();
      String key = "settings-host/" + bed.host(host).cluster().hostId();
      ClusterBed.await("the first exchange", () -> store.get(key).isPresent());
    }
  }

  @AfterAll
  void stop() throws IOException {
    if (bed != null) {
      bed.close();
    }
  }

  private void setHook(int host, String name, String match, String command) {
    bed.host(host)
        .command(
            HookOperations.SET,
            new SetHook(
                name,
                HookEvent.BEFORE_SNAPSHOT,
                match,
                command,
                null,
                null,
                true,
                List.of(),
                null,
                null,
                null,
                null,
                null));
  }

  private List<String> hooks(int host) {
    return bed.host(host).call(HookOperations.LIST, new ListHooks()).stream()
        .map(Hook::name)
        .toList();
  }

  private void addRepository(int host) {
    String location = folder.resolve("repository").toString();
    bed.host(host)
        .call(
            BackupOperations.ADD_REPOSITORY,
            AddRepository.of("safe", location).password("secret").build());
  }

  private List<String> findings(int host) {
    return bed
        .host(host)
        .command(DoctorOperations.EXAMINE_POOL, new ExaminePool("p", false, false))
        .pools()
        .getFirst()
        .ailments()
        .stream()
        .map(Finding::problem)
        .toList();
  }

  /// Changes the disk, and returns the events of an upkeep.
  private List<String> upkeep(int host) {
    byte[] data = {1};
    bed.host(host)
        .varve()
        .data()
        .write(DiskAddress.parse("p/web"), 0, new ByteArrayInputStream(data), data.length);
    return bed
        .host(host)
        .command(ScheduleOperations.UPKEEP, new RunUpkeep(null, false))
        .events()
        .stream()
        .map(event -> event.kind() + " " + event.text())
        .toList();
  }

  private Path hookLog(int host) {
    return bed.host(host).home.resolve("ran");
  }

  private void installProgram(int host) throws IOException {
    Path program = bed.host(host).home.resolve("flush");
    Files.writeString(program, "#!/bin/sh\necho $VARVE_HOOK_VM >>ran\n");
    Files.setPosixFilePermissions(program, PosixFilePermissions.fromString("rwx------"));
  }

  @Test
  @Order(1)
  void aHostThatLacksAProgramOrARepositoryIsReportedInAdvance() throws IOException {
    for (int host : List.of(1, 2)) {
      installProgram(host);
      addRepository(host);
    }
    setHook(3, "flush", "vm:web", "./flush now");
    bed.host(1)
        .command(
            BackupOperations.CREATE,
            new CreateBackups("safe", "vm:web", true, false, null, null, false, null));

    assertThat(findings(2))
        .containsExactly(
            "host 'h3': hook 'flush' needs ./flush, which is missing or not executable",
            "host 'h3': cannot back up to repo::safe: this host has no repository 'safe'");
    assertThat(upkeep(3)).hasSize(2).allMatch(event -> event.startsWith("FAILED"));
    installProgram(3);
    addRepository(3);
    assertThat(findings(2)).isEmpty();
  }

  @Test
  @Order(2)
  void anyHostReplicatesAndTheHookRunsOnTheVmsHost() throws IOException {
    for (int host : List.of(2, 3)) {
      Files.delete(hookLog(1));

      assertThat(upkeep(host)).anyMatch(event -> event.startsWith("COPIED"));

      assertThat(hookLog(1)).hasContent("web");
      assertThat(hookLog(host)).doesNotExist();
    }
    setHook(2, "refuse", null, "false");
    assertThat(upkeep(3)).singleElement().asString().contains("on h1, hook 'refuse' failed");
    bed.host(3).command(HookOperations.REMOVE, new NameHook("refuse"));
    assertThat(hooks(2)).containsExactly("flush");
  }

  @Test
  @Order(3)
  void whatConcernsAHostsOwnPoolStaysThere() {
    bed.host(1).varve().pools().create(PoolSpec.virtual("usb", folder.resolve("usb")));
    setHook(1, "own", "pool:usb", "true");
    bed.host(1)
        .command(
            CopyOperations.SEND, new SendDisks("vm:web", "usb", true, false, null, false, false));

    assertThat(hooks(2)).containsExactly("flush");
    assertThat(bed.host(2).varve().copies().followed())
        .extracting(Copies.Followed::to)
        .containsExactly("repo::safe");

    setHook(2, "own", null, "true");
    assertThat(findings(3)).singleElement().asString().contains("'h1': its own", "differs");
    bed.host(2).command(HookOperations.REMOVE, new NameHook("own"));
    assertThat(hooks(1)).containsExactly("flush", "own");
  }

  @Test
  @Order(4)
  void protectionContinuesAfterATakeover() throws IOException {
    bed.host(3)
        .command(
            VerificationOperations.SCHEDULE,
            new ScheduleVerification("web", null, "1d", "never printed", "1s", null, null, null));
    setHook(1, "old", null, "true");
    bed.stop(1);
    bed.host(2).call(TakeoverOperations.TAKE_OVER, new TakeOverHost("h1", false, List.of(), 10));
    bed.await("web", "is defined", vm -> !vm.isArriving());
    ClusterBed.await(
        "h2 is the VM's host",
        () ->
            Internals.of(bed.host(3).varve()).owners().ofVm("web").stream()
                .anyMatch(owner -> owner.host().name().equals("h2")));

    assertThat(upkeep(3))
        .anyMatch(event -> event.startsWith("COPIED"))
        .anyMatch(event -> event.matches("FAILED .* to usb: only host 'h1' .*"))
        .noneMatch(event -> event.contains("boot"));
    assertThat(hookLog(2)).hasContent("web");
    assertThat(upkeep(2)).anyMatch(event -> event.contains("does not boot"));

    bed.host(3).command(HookOperations.REMOVE, new NameHook("old"));
    bed.host(3).command(CopyOperations.FORGET, new ForgetReplicas("vm:web", "repo::safe"));
    bed.host(1).start();
    ClusterBed.await("h1 catches up", () -> !hooks(1).contains("old"));
    ClusterBed.await("h1 catches up", () -> bed.host(1).varve().copies().followed().size() == 1);
  }

  @Test
  @Order(5)
  void allHostsSuspendResumeAndEndTheProtectionOfAVmThatLeaves() throws IOException {
    bed.add(2, "guest");
    bed.await("guest", "is recorded", _ -> true);
    bed.host(2)
        .command(
            ProtectionOperations.PROTECT,
            ProtectVm.of("guest").keep("7d").to(List.of("repo::safe")).build());

    assertThat(bed.host(3).command(VmOperations.REMOVE, new VmRequest("guest")).suspended())
        .containsExactly("the schedule", "backups to repo::safe");
    ClusterBed.await("the record is deleted", () -> bed.record("guest").isEmpty());
    for (int host : List.of(2, 3)) {
      assertThat(eventsOfGuest(host)).singleElement().asString().contains("NOTE", "suspended");
    }

    bed.register(2, "guest");
    bed.await("guest", "is recorded", _ -> true);
    assertThat(bed.host(3).varve().copies().followed())
        .contains(new Copies.Followed("vm:guest", "repo::safe", List.of("p/guest")));

    bed.host(3).command(VmOperations.DELETE, new DeleteVm("guest", null, false, true, false));
    for (int host : List.of(2, 3)) {
      assertThat(bed.host(host).varve().copies().followed())
          .noneMatch(each -> each.what().equals("vm:guest"));
      assertThat(eventsOfGuest(host)).isEmpty();
    }
  }

  private List<String> eventsOfGuest(int host) {
    return bed
        .host(host)
        .command(ScheduleOperations.UPKEEP, new RunUpkeep(null, false))
        .events()
        .stream()
        .filter(event -> event.subject().contains("guest"))
        .map(event -> event.kind() + " " + event.text())
        .toList();
  }

  @Test
  @Order(6)
  void aRebuildKeepsTheSettingsAndTheVmsOfAHostThatIsDown() throws IOException {
    bed.host(3).command(ClusterOperations.SET_VM, new SetVm("web", RestartSetting.ON, 7));
    Path copy = bed.host(3).home.resolve("cluster/vms.json");
    ClusterBed.await("the copy", () -> VmRecordsIT.contents(copy).contains("\"order\":7"));
    bed.host(1).kill();
    bed.host(2).kill();

    bed.host(3).call(ClusterOperations.REBUILD, new RebuildCluster(null, null, true));
    assertThat(bed.record("web").orElseThrow().settings())
        .isEqualTo(new VmRecord.Settings(RestartSetting.ON, 7));
    ClusterBed.Node added = bed.cluster.add();
    added.join(bed.host(3), false);

    ClusterBed.await("the new host has the hook", () -> hooks(4).equals(List.of("flush")));
    assertThat(hooks(3)).containsExactly("flush");
  }
}
