// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.backup.BackupOperations;
import io.varve.api.copy.CopyOperations;
import io.varve.api.copy.SendDisks;
import io.varve.api.protection.ProtectVm;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.recovery.HostRestoreStep;
import io.varve.api.recovery.HostRestoreVm;
import io.varve.api.recovery.RestoreHost;
import io.varve.api.recovery.RestoreHostBuilder;
import io.varve.api.recovery.RestoreOperations;
import io.varve.api.recovery.RestoredHost;
import io.varve.api.vm.VmOperations;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.VmDeleteSpec;
import io.varve.engine.view.Internals;
import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// Which state of each VM a host restore selects, from a repository and from replicas.
@Tag("essential")
@Tag("slow")
final class StateSelectionTest {
  private static final String USB = "repo::usb";
  private static final String VAULT = "vault";

  @TempDir(factory = MemoryFolder.class)
  Path root;

  private DriveBed bed;
  private Host next;
  private String source;

  @BeforeEach
  void start() throws IOException {
    bed = new DriveBed(root);
    next = bed.newHost("kvm2");
  }

  @AfterEach
  void stop() throws IOException {
    bed.close();
  }

  private void use(String kind) throws IOException {
    source = kind.equals(USB) ? USB : "nas:" + VAULT;
    if (kind.equals(USB)) {
      bed.add(USB, bed.mountPoint.resolve("usb"), false);
      bed.add(next, USB, bed.mountPoint.resolve("usb"), false);
    } else {
      bed.add(bed.newHost("nas"), VAULT, bed.mountPoint.resolve(VAULT), false);
    }
  }

  private Guest protect(String vm) throws IOException {
    Guest guest = Guest.create(bed.host, "main", vm, vm, List.of(vm));
    bed.protect(ProtectVm.of(vm).keep("30d").to(List.of(source)));
    return guest;
  }

  private void night(Guest... writing) throws IOException {
    bed.pass(Duration.ofDays(1));
    for (Guest each : writing) {
      each.write("vda", 1, each.state.disks().get("vda").get(1) + 1);
    }
    bed.upkeep();
  }

  /// The middle of a quiet hour.
  private Instant pause() {
    bed.pass(Duration.ofMinutes(30));
    Instant now = bed.now();
    bed.pass(Duration.ofMinutes(30));
    return now;
  }

  private RestoreHostBuilder request(@Nullable Instant before) {
    return RestoreHost.of(source, "main").libvirt(next.libvirt.uri()).before(before);
  }

  private RestoredHost plan(@Nullable Instant before) {
    return restore(request(before).dryRun(true));
  }

  private RestoredHost restore(RestoreHostBuilder request) {
    return bed.host.withHiddenPool(
        () -> next.call(RestoreOperations.RESTORE_HOST, request.build()));
  }

  private static HostRestoreVm vm(RestoredHost host, String name) {
    return host.vms().stream().filter(vm -> vm.name().equals(name)).findFirst().orElseThrow();
  }

  private static List<String> notes(RestoredHost host, String name) {
    return vm(host, name).steps().stream().map(HostRestoreStep::text).toList();
  }

  private static List<String> deleted(RestoredHost host) {
    return host.vms().stream()
        .map(HostRestoreVm::name)
        .filter(name -> notes(host, name).stream().anyMatch(it -> it.endsWith("--except " + name)))
        .toList();
  }

  private static String snapshot(RestoredHost host, String name) {
    return vm(host, name).restored().snapshot();
  }

  private String newest(String vm) {
    return bed.host.varve.vms().show(vm).snapshots().getLast().name();
  }

  @ParameterizedTest
  @ValueSource(strings = {USB, VAULT})
  void onlyAVmThatHadBeenDeletedIsMarked(String kind) throws IOException {
    use(kind);
    Guest web = protect("web");
    protect("deleted");
    Guest undefined = protect("undefined");
    protect("ended");
    DriveBed.call(bed.host, ProtectionOperations.UNPROTECT, Map.of("vm", "ended"));
    night(web);
    Instant early = pause();
    DriveBed.call(bed.host, VmOperations.DELETE, Map.of("vm", "deleted"));
    undefined.domain.stored().delete();
    bed.upkeep();
    Instant late = pause();
    night(web);

    assertThat(deleted(plan(early))).isEmpty();
    assertThat(deleted(plan(late))).containsExactly("deleted", "undefined");
    assertThat(deleted(plan(null))).containsExactly("deleted", "undefined");
  }

  @Test
  void aDriveThatWasAwayLearnsOfTheDeletionOfTheLastVm() throws IOException {
    use(USB);
    protect("old");
    Path drive = bed.mountPoint.resolve("usb");
    Files.move(drive, root.resolve("shelf"));
    bed.host.varve.vms().delete("old", new VmDeleteSpec(Duration.ZERO, true));
    bed.upkeep();
    Instant deleted = pause();
    Files.move(root.resolve("shelf"), drive);
    night();

    assertThat(deleted(plan(deleted))).containsExactly("old");
    assertThat(bed.findings()).isEmpty();
  }

  @Test
  void aDomainThatIsDefinedAgainIsNotMarked() throws IOException {
    use(USB);
    protect("web");
    SimulatedDomain edited = protect("edited").domain;
    edited.stored().delete();
    bed.upkeep();
    assertThat(deleted(plan(null))).containsExactly("edited");

    bed.host.libvirt.define(edited.name, edited.uuid).files.putAll(edited.files);
    bed.upkeep();

    assertThat(deleted(plan(null))).isEmpty();
  }

  @Test
  void theLossOfAllDefinitionsIsNoDeletion() throws IOException {
    use(USB);
    for (Guest each : List.of(protect("web"), protect("db"))) {
      each.domain.stored().delete();
    }
    bed.upkeep();

    assertThat(deleted(plan(null))).isEmpty();
  }

  @ParameterizedTest
  @ValueSource(strings = {USB, VAULT})
  void aStateCountsOnlyUntilARevertDiscardsIt(String kind) throws IOException {
    use(kind);
    Guest web = protect("web");
    web.snapshots.put(newest("web"), web.state);
    String good = newest("web");
    GuestState expected = web.state;
    night(web);
    String bad = newest("web");
    Instant beforeRevert = pause();
    web.revert(good);
    Instant afterRevert = pause();
    // The destination is not updated between the revert and the next snapshot.
    night(web);

    assertThat(snapshot(plan(beforeRevert), "web")).isEqualTo(bad);
    assertThat(snapshot(plan(pause()), "web")).isEqualTo(newest("web"));
    RestoredHost result = restore(request(afterRevert));
    assertThat(next.libvirt.find("web").read()).isEqualTo(expected);
    assertThat(notes(result, "web")).anyMatch(each -> each.contains("discarded @" + bad));
  }

  @Test
  void aRepeatedBackupShowsARevertThatThePoolNoLongerRecords() throws IOException {
    use(USB);
    Guest web = protect("web");
    web.snapshot("good");
    bed.upkeep();
    web.write("vda", 1, 9);
    web.snapshot("bad");
    bed.upkeep();
    Instant beforeRevert = pause();
    web.revert("good");
    bed.upkeep();
    bed.host.varve.vms().delete("web", "bad", Duration.ZERO);
    bed.upkeep();
    Instant afterRevert = pause();

    assertThat(snapshot(plan(beforeRevert), "web")).isEqualTo("bad");
    assertThat(snapshot(plan(afterRevert), "web")).isEqualTo("good");
  }

  private void group(String... vms) {
    for (String vm : vms) {
      Schedule own = Internals.of(bed.host.varve).vmSchedules().ofVm(vm).orElseThrow();
      bed.host.varve.schedules().set(own.withGroup(String.join(",", vms)));
    }
  }

  @ParameterizedTest
  @ValueSource(strings = {USB, VAULT})
  void aGroupComesFromOneInstantOrThePlanSaysThatItCannot(String kind) throws IOException {
    use(kind);
    Guest db = protect("db");
    Guest web = protect("web");
    group("db", "web");
    bed.upkeep();
    assertThat(notes(plan(null), "db")).anyMatch(each -> each.contains("not from one instant"));

    night(db, web);
    String common = newest("db");
    assertThat(notes(plan(null), "db")).noneMatch(each -> each.contains("instant"));
    pause();
    db.write("vda", 2, 9);
    db.snapshot("alone");
    bed.host.call(
        CopyOperations.SEND, new SendDisks("vm:db", source, true, false, null, false, false));

    RestoredHost plan = plan(null);
    assertThat(List.of(snapshot(plan, "db"), snapshot(plan, "web"))).containsOnly(common);
    assertThat(notes(plan, "db")).anyMatch(each -> each.contains("@alone"));
    RestoredHost alone = restore(request(null).except(List.of("web")).dryRun(true));
    assertThat(snapshot(alone, "db")).isEqualTo("alone");

    DriveBed.call(bed.host, ProtectionOperations.UNPROTECT, Map.of("vm", "web"));
    bed.pass(Duration.ofDays(7));
    night(db);
    assertThat(snapshot(plan(null), "db")).isEqualTo(newest("db"));
    assertThat(notes(plan(null), "web")).anyMatch(each -> each.contains("not from one instant"));
  }

  @Test
  void thePlanNamesAnotherDriveWithNewerData() throws IOException {
    use(USB);
    Path other = bed.mountPoint.resolve("other");
    bed.add("repo::other", other, false);
    Guest web = Guest.create(bed.host, "main", "web", "web", List.of("web"));
    bed.protect(ProtectVm.of("web").keep("30d").to(List.of(USB, "repo::other")));
    bed.upkeep();
    Instant same = pause();
    web.write("vda", 1, 9);
    DriveBed.call(
        bed.host, BackupOperations.CREATE, Map.of("repository", "other", "what", "vm:web"));

    plan(null);
    assertThat(next.warnings).anyMatch(each -> each.contains("repo::other"));

    bed.add(next, "repo::other", other, false);
    assertThat(notes(plan(null), "web")).anyMatch(each -> each.startsWith("repo::other has a new"));
    assertThat(notes(plan(same), "web")).noneMatch(each -> each.startsWith("repo::other"));
  }
}
