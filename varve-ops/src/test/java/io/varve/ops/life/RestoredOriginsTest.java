// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static io.varve.api.protection.ProtectionSetting.DEST_KEEP;
import static io.varve.api.protection.ProtectionSetting.KEEP;
import static io.varve.api.protection.ProtectionSetting.TEST_BOOT;
import static io.varve.api.protection.ProtectionSetting.TO;
import static io.varve.api.protection.SettingOrigin.DEFAULT;
import static io.varve.api.protection.SettingOrigin.DISK;
import static io.varve.api.protection.SettingOrigin.POOL;
import static io.varve.api.protection.SettingOrigin.RULE;
import static io.varve.api.protection.SettingOrigin.VM;
import static io.varve.ops.life.SettingsBed.SAFE;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.Observer;
import io.varve.api.Response;
import io.varve.api.backup.BackupOperations;
import io.varve.api.protection.PolicySetting;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.protection.ProtectionSetting;
import io.varve.api.protection.SettingOrigin;
import io.varve.api.recovery.RestoreOperations;
import io.varve.api.recovery.RestoreVm;
import io.varve.api.recovery.RestoredVm;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.api.system.FindingCode;
import io.varve.api.vm.VmOperations;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.Schedule;
import io.varve.engine.view.Internals;
import io.varve.ops.OpsBed;
import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// The schedules of disks and pools in a restore, and the restores that cannot bring everything
/// back at once.
@Tag("slow")
final class RestoredOriginsTest {
  @TempDir(factory = MemoryFolder.class)
  Path folder;

  private SettingsBed bed;
  private SimulatedDomain web;

  @BeforeEach
  void open() throws IOException {
    bed = new SettingsBed(folder);
    web = bed.host.define("web");
  }

  @AfterEach
  void close() {
    bed.close();
  }

  private void assertHas(
      String vm, ProtectionSetting name, SettingOrigin origin, String... values) {
    assertThat(bed.setting(vm, name)).isEqualTo(new PolicySetting(name, List.of(values), origin));
  }

  private void adopt(String vm) {
    bed.host.protect(
        bed.host.address(vm), Map.of("keep", "2d", "pool", "main", "to", List.of(SAFE)));
  }

  private void schedule(Map<String, ?> fields) {
    bed.host.call(ScheduleOperations.SET, fields);
  }

  private List<Schedule> schedules() {
    return Internals.of(bed.host.ops.varve()).vmSchedules().stored();
  }

  private void restore(boolean alone) throws IOException {
    bed.host.nextDay();
    if (alone) {
      bed.delete("web");
      bed.restore("web", false);
    } else {
      bed.loseHost();
      bed.restoreHost();
    }
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void theSchedulesOfAVmAndOfItsDiskComeBackWhole(boolean alone) throws IOException {
    web.files.put("vdb", bed.host.image());
    adopt("web");
    schedule(Map.of("what", "vm:web", "every", "6h", "stopAt", "95%"));
    schedule(
        Map.of(
            "what", "disk:main/web-vdb", "keep", "90d", "quiesce", true, "freezeTimeout", "2min"));
    List<Schedule> before = schedules();

    restore(alone);

    assertThat(schedules()).containsExactlyInAnyOrderElementsOf(before);
    assertHas("web", TO, VM, SAFE);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void aVmFollowsTheRuleAlthoughOneOfItsDisksKeepsMore(boolean alone) throws IOException {
    web.files.put("vdb", bed.host.image());
    bed.host.rule(Map.of("keep", "2d", "to", List.of(SAFE)));
    schedule(Map.of("what", "disk:main/web-vdb", "keep", "52w"));
    bed.host.nextDay();
    assertThat(bed.host.findings(FindingCode.UPKEEP_FAILED)).isEmpty();

    assertThat(bed.host.rule(Map.of("keep", "3d")).ok()).isTrue();
    assertThat(bed.host.protect("web", Map.of("destKeep", "60d")).ok()).isTrue();
    restore(alone);
    assertThat(bed.host.rule(Map.of("keep", "4d")).ok()).isTrue();

    assertHas("web", KEEP, RULE, "4d");
    assertHas("web", ProtectionSetting.DEST_KEEP, VM, "60d");
    assertThat(schedules()).extracting(each -> each.keep().toString()).containsOnly("4d", "52w");
  }

  @Test
  void aVmWithOnlyTheScheduleOfItsDiskGetsNoneOfItsOwn() throws IOException {
    adopt("web");
    bed.host.call(ScheduleOperations.REMOVE, Map.of("what", "vm:web"));
    schedule(Map.of("what", "disk:main/web", "keep", "9d"));

    restore(false);

    assertHas("web", KEEP, DISK, "9d");
    assertHas("web", TO, VM, SAFE);
  }

  private void followPool() throws IOException {
    adopt("web");
    bed.host.protect("web", Map.of("testBoot", "1w"));
    bed.host.call(ScheduleOperations.REMOVE, Map.of("what", "vm:web"));
    schedule(Map.of("what", "pool:main", "keep", "5d"));
    // Its name sorts after that of the VM without a schedule.
    bed.host.define("wiki");
    adopt("wiki");
    assertHas("web", KEEP, POOL, "5d");
    assertThat(bed.host.call(VmOperations.LIST, Map.of()).vms())
        .extracting(vm -> vm.protection().keep())
        .containsExactly("5d", "2d");
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void aVmFollowsTheScheduleOfItsPoolAgain(boolean alone) throws IOException {
    followPool();

    restore(alone);

    assertHas("web", KEEP, POOL, "5d");
    assertHas("web", TO, VM, SAFE);
    assertHas("web", TEST_BOOT, VM, "1w");
    assertHas("wiki", KEEP, VM, "2d");
  }

  @Test
  void theOldScheduleOfAPoolCoversNoOtherDisk() throws IOException {
    followPool();
    bed.host.nextDay();
    bed.loseHost();
    bed.host.ops.varve().disks().create("main", "other", DiskSpec.of(1 << 20));

    bed.restoreHost();

    assertHas("web", KEEP, VM, "5d");
    assertThat(schedules()).extracting(each -> each.subject().name()).containsOnly("web", "wiki");
  }

  @Test
  void theReplicationOfAPoolIsShownAndComesBackAsTheVmsOwn() throws IOException {
    bed.host.protect(bed.host.address("web"), Map.of("keep", "2d", "pool", "main"));
    bed.host.ops.varve().copies().follow("pool:main", SAFE, true);
    bed.host.upkeep();
    assertHas("web", TO, DISK, SAFE);

    restore(false);

    assertHas("web", TO, VM, SAFE);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void aNewDestinationOfTheRuleReachesAVmWhoseOldOnesWereMissing(boolean takeOver)
      throws IOException {
    bed.addRepository("lost");
    bed.host.define("db");
    bed.host.rule(Map.of("keep", "7d", "destKeep", "9d", "to", List.of(SAFE, "repo::lost")));
    bed.host.protect("db", Map.of("destKeep", "12mo"));
    bed.loseHost();
    assertThat(bed.tryRestoreHost(takeOver).ok()).isEqualTo(!takeOver);

    bed.addRepository("new");
    bed.host.rule(Map.of("destKeep", "3d", "to", List.of(SAFE, "repo::new")));

    assertHas("web", TO, RULE, "repo::new", SAFE);
    assertHas("web", DEST_KEEP, RULE, "3d");
    assertHas("db", TO, RULE, "repo::new", SAFE);
    assertThat(bed.setting("db", DEST_KEEP).origin()).isEqualTo(VM);
    assertThat(bed.host.call(BackupOperations.LIST, Map.of("repository", "new")).backups())
        .hasSize(2);
  }

  @Test
  void withoutATakeOverTheRuleOfThisHostSendsTheVmNowhere() throws IOException {
    bed.host.rule(Map.of("keep", "7d", "to", List.of(SAFE)));
    bed.loseHost();
    bed.host.rule(Map.of("keep", "8d", "to", List.of(SAFE)));

    bed.tryRestoreHost(false);
    bed.host.upkeep();
    assertHas("web", KEEP, RULE, "8d");
    assertHas("web", TO, VM);

    bed.restoreHost();
    assertHas("web", TO, RULE, SAFE);
  }

  @Test
  void aVmAloneOnAnotherHostDoesNotTakeItsDestinationsOver() throws IOException {
    adopt("web");
    bed.loseHost();

    assertThat(bed.restore("web", false).protection()).isEqualTo("keep 2d");

    assertHas("web", KEEP, VM, "2d");
    assertHas("web", TO, DEFAULT);
  }

  @Test
  void aVmAloneOnAnotherHostCanBeKeptFromTheDestinationsOfItsRule() throws IOException {
    adopt("web");
    bed.loseHost();
    bed.host.rule(Map.of("keep", "2d", "to", List.of(SAFE)));

    Response<RestoredVm> restored =
        bed.host
            .ops
            .dispatcher()
            .client(OpsBed.ADMIN)
            .call(
                RestoreOperations.RESTORE,
                RestoreVm.of(SAFE + "/web").pool("main").libvirt(bed.host.libvirt.uri()).build(),
                Observer.NONE);

    assertThat(restored.warnings()).anyMatch(each -> each.endsWith("vm protect web --to none"));
    assertThat(bed.host.protect("web", Map.of("to", List.of("none"))).ok()).isTrue();
    bed.host.nextDay();
    assertThat(bed.setting("web", TO).values()).isEmpty();
  }

  @Test
  void theRuleCoversACopyButNotAVmWhoseProtectionHasEnded() throws IOException {
    bed.host.rule(Map.of("keep", "7d", "to", List.of(SAFE)));
    Map<String, String> copy =
        Map.of(
            "source", SAFE + "/web", "pool", "main", "libvirt", bed.host.libvirt.uri(), "as", "b");
    assertThat(bed.host.call(RestoreOperations.RESTORE, copy).protection()).isNull();
    bed.host.call(ProtectionOperations.UNPROTECT, Map.of("vm", "web"));

    restore(true);
    bed.host.upkeep();

    assertThat(schedules()).singleElement().asString().contains("subject=VM b,");
  }

  @Test
  void aShorterRuleDeletesNoSnapshotThatWasRestored() throws IOException {
    bed.host.ops.pool("usb");
    bed.host.rule(Map.of("keep", "7d", "to", List.of("usb")));
    for (int day = 1; day <= 3; day++) {
      web.write("vda", 0, day);
      bed.host.nextDay();
    }
    bed.delete("web");
    bed.host.rule(Map.of("keep", "2d"));

    bed.host.call(
        RestoreOperations.RESTORE,
        Map.of("source", "usb/web", "pool", "main", "libvirt", bed.host.libvirt.uri()));
    bed.host.upkeep();

    assertThat(bed.host.ops.varve().snapshots().list(DiskAddress.parse("main/web"))).hasSize(4);
    assertHas("web", KEEP, VM, "7d");
    assertHas("web", TO, RULE, "usb");
    bed.host.protect("web", Map.of("unset", List.of("keep")));
    assertHas("web", KEEP, RULE, "2d");
  }
}
