// SPDX-License-Identifier: Apache-2.0
package io.varve.server.takeover;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.cluster.RestartSetting;
import io.varve.engine.DiskAddress;
import io.varve.engine.shared.DiskOwner;
import io.varve.engine.shared.Host;
import io.varve.engine.shared.PortableVm;
import io.varve.engine.shared.VmPower;
import io.varve.ops.cluster.ClusterView;
import io.varve.ops.cluster.Member;
import io.varve.ops.failover.VmRecord;
import io.varve.ops.failover.VmRecord.Run;
import io.varve.ops.failover.VmRecord.Settings;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.junit.jupiter.api.Test;

class RestartRulesTest {
  private static final UUID H1 = new UUID(0, 1);
  private static final UUID H2 = new UUID(0, 2);
  private static final UUID H3 = new UUID(0, 3);
  private static final UUID BOOT = new UUID(1, 1);
  private static final UUID EARLIER_BOOT = new UUID(1, 0);
  private static final ClusterView VIEW =
      new ClusterView(List.of(new Member(H1, "h1", "", 0, false, "", true, BOOT, false)), null);

  private static VmRecord vm(int order, Run run) {
    PortableVm vm = new PortableVm("a", "", "", Map.of(), List.of(), List.of(), false, false, null);
    return VmRecord.of(UUID.randomUUID(), vm, List.of("main", "logs"), H1)
        .with(new Settings(RestartSetting.POOL, order))
        .with(run);
  }

  private static List<DiskOwner> owner(UUID host, DiskOwner.State state, String vm) {
    return List.of(
        new DiskOwner(
            BOOT,
            BOOT,
            DiskAddress.parse("main/a"),
            new Host(host, "h"),
            BOOT,
            state,
            null,
            vm,
            false));
  }

  @Test
  void onlyARequestedStopOfAVmThatRanSinceTheBootIsWanted() {
    assertThat(RestartRules.wasStopped(Run.running(BOOT), VmPower.STOPPED, BOOT)).isTrue();
    assertThat(RestartRules.wasStopped(Run.running(BOOT), VmPower.LOST, BOOT)).isFalse();
    assertThat(RestartRules.wasStopped(Run.running(EARLIER_BOOT), VmPower.STOPPED, BOOT)).isFalse();
    assertThat(RestartRules.wasStopped(Run.due(false), VmPower.STOPPED, BOOT)).isFalse();
  }

  @Test
  void aGuestThatHasJustMigratedIsNotStartedButOneThatWasAssignedBackIs() {
    assertThat(RestartRules.hasLeft(Run.running(BOOT), VmPower.MIGRATED, BOOT)).isTrue();
    assertThat(RestartRules.hasLeft(Run.due(false), VmPower.MIGRATED, BOOT)).isFalse();
  }

  @Test
  void theSettingOfTheVmOverridesThatOfItsPools() {
    VmRecord vm = vm(1, Run.due(false));
    assertThat(vm.restarts(_ -> true)).isTrue();
    assertThat(vm.restarts("main"::equals)).isFalse();
    assertThat(vm.with(Run.due(true)).restarts(_ -> false)).isTrue();
    assertThat(vm.with(new Settings(RestartSetting.ON, 1)).restarts(_ -> false)).isTrue();
    assertThat(vm(1, Run.due(true)).with(new Settings(RestartSetting.OFF, 1)).restarts(_ -> true))
        .isFalse();
  }

  private static boolean waitsFor(VmRecord other) {
    VmRecord vm = vm(20, Run.due(false));
    return RestartRules.mustWait(vm, List.of(other, vm), VIEW, _ -> true);
  }

  @Test
  void aVmWaitsOnlyForLowerOnesThatAreAboutToStart() {
    assertThat(waitsFor(vm(10, Run.running(EARLIER_BOOT)))).isTrue();
    assertThat(waitsFor(vm(10, Run.running(BOOT)).foundOn(H2)))
        .as("on a host that is down")
        .isTrue();

    assertThat(waitsFor(vm(10, Run.running(BOOT)))).isFalse();
    assertThat(waitsFor(vm(20, Run.due(false)))).isFalse();
    assertThat(waitsFor(vm(10, Run.OFF))).isFalse();
    assertThat(waitsFor(vm(10, Run.due(false).withProblem("no network")))).isFalse();
  }

  @Test
  void aRecordFollowsItsRunningGuestButNoOutdatedRow() {
    VmRecord vm = vm(1, Run.OFF);
    List<DiskOwner> stopped = owner(H2, DiskOwner.State.STOPPED, "a");
    assertThat(RestartRules.elsewhere(vm, owner(H2, DiskOwner.State.OPEN, "a"), false)).isPresent();
    assertThat(RestartRules.elsewhere(vm, owner(H2, DiskOwner.State.OPEN, "b"), true)).isEmpty();
    assertThat(RestartRules.elsewhere(vm, owner(H1, DiskOwner.State.OPEN, "a"), true)).isEmpty();
    assertThat(RestartRules.elsewhere(vm, stopped, false)).isEmpty();
    assertThat(RestartRules.elsewhere(vm, stopped, true)).isPresent();
    assertThat(RestartRules.elsewhere(vm.assignedTo(H3), stopped, true)).isEmpty();
  }

  @Test
  void everyFormerHostIsRememberedUntilTheVmIsDefined() {
    VmRecord twice = vm(1, Run.running(BOOT)).assignedTo(H2).assignedTo(H3);
    assertThat(twice.formerHosts()).containsExactly(H1, H2);
    assertThat(twice.assignedTo(H1).formerHosts()).containsExactly(H2, H3);
    assertThat(twice.arrived().isArriving()).isFalse();
  }

  @Test
  void aCrashLoopExhaustsTheAttemptsAndALongRunRestoresThem() {
    StartAttempts attempts = new StartAttempts();
    long now = 0;
    for (int i = 0; i < StartAttempts.PER_HOST; i++) {
      assertThat(attempts.isExhausted()).isFalse();
      assertThat(attempts.isDue(now)).isTrue();
      attempts.add(now);
      assertThat(attempts.running(now + 1)).isFalse();
      assertThat(attempts.isDue(now + 1)).isFalse();
      now += StartAttempts.RETRY.toNanos();
    }
    assertThat(attempts.isExhausted()).isTrue();
    assertThat(attempts.isJustExhausted()).isTrue();

    attempts.add(now);
    assertThat(attempts.isJustExhausted()).isFalse();
    assertThat(attempts.isDue(now + StartAttempts.RETRY.toNanos())).isFalse();
    assertThat(attempts.isDue(now + StartAttempts.SLOW_RETRY.toNanos())).isTrue();
    assertThat(attempts.running(now + StartAttempts.STABLE.toNanos())).isTrue();
    assertThat(attempts.isExhausted()).isFalse();
  }
}
