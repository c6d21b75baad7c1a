// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static io.varve.api.recovery.HostRestoreState.FAILED;
import static io.varve.ops.life.LossBed.REPOSITORY;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.api.ApiException;
import io.varve.api.backup.BackupOperations;
import io.varve.api.backup.CreateBackups;
import io.varve.api.recovery.HostRestoreStep;
import io.varve.api.recovery.HostRestoreVm;
import io.varve.api.recovery.RestoreHost;
import io.varve.api.recovery.RestoreHostBuilder;
import io.varve.api.recovery.RestoreOperations;
import io.varve.api.recovery.RestoreRequest;
import io.varve.api.recovery.RestoreVm;
import io.varve.api.recovery.RestoredHost;
import io.varve.engine.StepHook;
import io.varve.engine.model.PoolSpec;
import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// Situations in which a host restore could succeed with other data than was asked for.
@Tag("essential")
@Tag("slow")
final class HostRestoreHazardsTest {
  @TempDir(factory = MemoryFolder.class)
  Path root;

  private LossBed bed;

  private static final class Killed extends Error {
    private static final long serialVersionUID = 1;
  }

  @BeforeEach
  void start() throws IOException {
    bed = new LossBed(root);
  }

  @AfterEach
  void stop() throws IOException {
    bed.close();
  }

  @ParameterizedTest
  @ValueSource(strings = {"app", "files"})
  void anInterruptedRestoreOfOneDiskDoesNotPassForAnEarlierState(String vm) throws IOException {
    GuestState saved = bed.domain(vm).read();
    Instant before = bed.night();
    bed.write(2);
    Files.delete(bed.domain(vm).files.get("vda"));
    interrupt(bed.request(REPOSITORY), vm.equals("app") ? "define" : "guarded");

    RestoreHostBuilder request = bed.request(REPOSITORY).before(before).replace(true);
    assertThat(LossBed.names(bed.attempt(request), FAILED)).containsExactly(vm);

    bed.host.call(RestoreOperations.RESUME, new RestoreRequest(vm, null));
    assertThat(bed.restore(request)).containsExactly(vm);
    assertThat(bed.domain(vm).read()).isEqualTo(saved);
  }

  private void interrupt(RestoreHostBuilder request, String last) {
    bed.host.steps =
        (operation, step) -> {
          if (operation.equals("restore") && step.equals(last)) {
            throw new Killed();
          }
        };
    assertThatThrownBy(() -> bed.attempt(request))
        .isInstanceOfAny(Killed.class, ApiException.class);
    bed.host.steps = StepHook.NONE;
  }

  @Test
  void aGuestThatIsDamagedAgainIsReturnedAgain() throws IOException {
    Map<String, GuestState> good = bed.states();
    RestoreHostBuilder request = bed.request(REPOSITORY).before(bed.night()).replace(true);
    bed.write(66);
    bed.restore(request);
    bed.write(67);

    interrupt(request, "begin");
    assertThat(bed.restore(request)).containsExactly("app", "files");

    assertThat(bed.states()).isEqualTo(good);
  }

  @Test
  void anIncompleteRestoreReturnsNoVmTwice() throws IOException {
    Instant before = bed.night();
    bed.write(66);
    bed.reinstall();
    RestoreHostBuilder request = bed.request(REPOSITORY).before(before).replace(true);
    bed.restore(request);
    bed.write(3);
    Map<String, GuestState> used = bed.states();

    assertThat(bed.restore(request.takeOver(true))).isEmpty();

    assertThat(bed.states()).isEqualTo(used);
  }

  @Test
  void aReinstalledSystemGetsNoFirmwareStateThatARestoreHasDiscarded() throws IOException {
    Map<String, GuestState> good = bed.states();
    Instant before = bed.night();
    bed.write(66);
    for (String vm : List.of("app", "files")) {
      Files.writeString(bed.domain(vm).variables, "an intruder's");
    }
    bed.night();
    bed.restore(bed.request(REPOSITORY).before(before).replace(true));
    assertThat(bed.states()).isEqualTo(good);
    bed.reinstall();

    bed.restore(bed.request(REPOSITORY).takeOver(true));

    assertThat(bed.states()).isEqualTo(good);
  }

  @Test
  void aVmInAPoolThatWasNotRescannedIsNotTakenFromTheSource() throws IOException {
    bed.write(2);
    GuestState newest = bed.domain("app").read();
    Path aside = Files.move(bed.pool, root.resolve("aside"));
    bed.reinstall();
    bed.host.varve.pools().forget("main", true);
    LossBed.delete(bed.pool);
    Files.move(aside, bed.pool);
    bed.host.varve.pools().create(PoolSpec.virtual("other", root.resolve("other")));
    RestoreHostBuilder request =
        RestoreHost.of(REPOSITORY, "other")
            .libvirt(bed.host.libvirt.uri())
            .except(List.of("files"));

    for (boolean replace : List.of(true, false)) {
      RestoredHost refused = bed.attempt(request.replace(replace));
      assertThat(LossBed.names(refused, FAILED)).containsExactly("app", "template");
      assertThat(fixes(refused)).allMatch(each -> each.endsWith("pool rescan " + bed.pool));
    }
    assertThat(bed.domain("app")).isNull();

    bed.host.varve.pools().rescan(bed.pool);
    bed.restore(request);
    assertThat(bed.domain("app").read()).isEqualTo(newest);
  }

  private static List<String> fixes(RestoredHost result) {
    return result.vms().stream()
        .flatMap(vm -> vm.steps().stream())
        .filter(step -> step.problem() != null)
        .map(HostRestoreStep::cure)
        .toList();
  }

  @ParameterizedTest
  @ValueSource(strings = {"main", "other"})
  void aPoolWhoseDirectoryMayBeAMountPointIsNotLost(String pool) throws IOException {
    Map<String, GuestState> saved = bed.states();
    bed.host.varve.pools().create(PoolSpec.virtual("other", root.resolve("other")));
    LossBed.delete(bed.pool);
    Files.createDirectory(bed.pool);
    RestoreHostBuilder request =
        RestoreHost.of(REPOSITORY, pool).libvirt(bed.host.libvirt.uri()).replace(true);
    String fix = "touch " + bed.pool.resolve(".keep");

    if (pool.equals("main")) {
      assertThatThrownBy(() -> bed.attempt(request))
          .isInstanceOfSatisfying(
              ApiException.class, e -> assertThat(e.problem().cure()).endsWith(fix));
    } else {
      assertThat(fixes(bed.attempt(request))).hasSize(3).allMatch(each -> each.endsWith(fix));
    }
    assertThat(bed.pool).isEmptyDirectory();

    Files.createFile(bed.pool.resolve(".keep"));
    assertThat(bed.restore(request)).isEqualTo(LossBed.VMS);
    assertThat(bed.states()).isEqualTo(saved);
    assertThat(bed.restore(request)).isEmpty();
  }

  @Test
  void aStandbyHostThatIsBehindTheSourceFails() throws IOException {
    try (Host standby = bed.standby()) {
      RestoreHost request =
          RestoreHost.of(REPOSITORY, "main")
              .libvirt(standby.libvirt.uri())
              .except(List.of("files"))
              .build();
      assertThat(bed.elsewhere(standby, request).ok()).isTrue();
      assertThat(bed.elsewhere(standby, request).ok()).isTrue();
      GuestState old = standby.libvirt.find("app").read();
      bed.write(2);
      bed.night();

      RestoredHost refused = bed.elsewhere(standby, request);

      assertThat(LossBed.names(refused, FAILED)).contains("app");
      assertThat(standby.libvirt.find("app").read()).isEqualTo(old);
      Files.delete(standby.libvirt.find("app").files.get("vda"));
      assertThat(LossBed.names(bed.elsewhere(standby, request), FAILED))
          .as("its other disk would stay old")
          .contains("app");
      for (String vm : LossBed.names(refused, FAILED)) {
        standby.call(
            RestoreOperations.RESTORE, RestoreVm.of(REPOSITORY + "/" + vm).replace(true).build());
      }
      assertThat(bed.elsewhere(standby, request).ok()).isTrue();
      assertThat(standby.libvirt.find("app").read().disks())
          .isEqualTo(bed.domain("app").read().disks());
    }
  }

  @Test
  void aNewHostThatChoseAnEarlierStateKeepsItWithAWarning() throws IOException {
    GuestState good = bed.domain("app").read();
    Instant before = bed.night();
    bed.write(66);
    bed.night();
    LossBed.delete(bed.pool);
    LossBed.delete(bed.images);
    bed.reinstall();
    bed.restore(bed.request(REPOSITORY).before(before));

    assertThat(bed.restore(bed.request(REPOSITORY))).isEmpty();

    assertThat(bed.host.warnings).anyMatch(each -> each.startsWith("VM 'app' keeps its data"));
    assertThat(bed.domain("app").read()).isEqualTo(good);
  }

  @Test
  void aLinkToTheNewPoolIsNoUnknownPool() throws IOException {
    LossBed.delete(bed.pool);
    LossBed.delete(bed.images);
    bed.reinstall();
    bed.host.varve.pools().rescan(Files.move(bed.pool, root.resolve("moved")));
    Files.createSymbolicLink(bed.pool, root.resolve("moved"));

    assertThat(bed.restore(bed.request(REPOSITORY))).isEqualTo(LossBed.VMS);
  }

  @Test
  void aPoolWhosePlaceHasAnotherDriveIsNotLost() throws IOException {
    bed.host.varve.pools().create(PoolSpec.virtual("other", root.resolve("other")));
    Files.move(bed.pool, root.resolve("unplugged"));
    LossBed.copy(root.resolve(LossBed.REPLICAS), bed.pool);

    RestoredHost refused =
        bed.attempt(
            RestoreHost.of(REPOSITORY, "other").libvirt(bed.host.libvirt.uri()).replace(true));

    assertThat(LossBed.names(refused, FAILED)).isEqualTo(LossBed.VMS);
    assertThat(bed.host.varve.disks().list("other")).isEmpty();
  }

  @Test
  void aReinstalledHostThatIsBehindTheSourceCanCatchUp() throws IOException {
    List<String> vms = List.of("app", "files");
    Map<String, GuestState> newer = new TreeMap<>();
    Path older = Files.move(bed.images, root.resolve("older"));
    Files.createDirectory(bed.images);
    try (Host standby = bed.standby()) {
      bed.elsewhere(
          standby,
          RestoreHost.of(REPOSITORY, "main")
              .libvirt(standby.libvirt.uri())
              .takeOver(true)
              .toOriginal(true)
              .build());
      for (String vm : vms) {
        standby.libvirt.find(vm).write("vda", 1, 9);
        newer.put(vm, standby.libvirt.find(vm).read());
        standby.call(
            BackupOperations.CREATE,
            new CreateBackups("safe", "vm:" + vm, false, false, null, null, true, null));
      }
    }
    LossBed.delete(bed.images);
    Files.move(older, bed.images);
    bed.reinstall();

    RestoredHost refused = bed.attempt(bed.request(REPOSITORY).takeOver(true));

    assertThat(LossBed.names(refused, FAILED)).isEqualTo(vms);
    assertThat(refused.vms())
        .flatExtracting(HostRestoreVm::steps)
        .filteredOn(step -> step.cure() != null && step.cure().contains("--before 0s --replace"))
        .hasSameSizeAs(vms);
    RestoredHost fixed =
        bed.attempt(bed.request(REPOSITORY).takeOver(true).before(bed.now()).replace(true));
    assertThat(LossBed.names(fixed, FAILED)).as("%s", fixed).isEmpty();
    for (String vm : vms) {
      assertThat(bed.domain(vm).read().disks()).isEqualTo(newer.get(vm).disks());
    }
  }

  @Test
  void aHostWithNewerDataThanAnOldDriveIsNotBehindIt() throws IOException {
    Path old = root.resolve("old");
    LossBed.copy(root.resolve("safe"), old);
    bed.write(2);
    bed.night();
    Map<String, GuestState> newest = bed.states();
    LossBed.delete(bed.pool);
    LossBed.delete(bed.images);
    bed.reinstall();
    bed.restore(bed.request(REPOSITORY));
    LossBed.delete(root.resolve("safe"));
    Files.move(old, root.resolve("safe"));

    assertThat(bed.restore(bed.request(REPOSITORY))).isEmpty();

    assertThat(bed.domain("app").read()).isEqualTo(newest.get("app"));
  }
}
