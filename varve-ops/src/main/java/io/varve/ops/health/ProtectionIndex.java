// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.health;

import io.varve.api.recovery.Verification;
import io.varve.api.system.Protection;
import io.varve.engine.model.Keep;
import io.varve.engine.model.ScheduleView;
import io.varve.ops.Addresses;
import io.varve.ops.goal.Differences;
import io.varve.ops.policy.Policy;
import io.varve.ops.policy.PolicyResolver;
import io.varve.ops.policy.Setting;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Summarizes the policies of VMs and disks, and looks up their boot tests.
public final class ProtectionIndex {
  private final PolicyResolver.All policies;
  private final Map<String, List<Verification>> bootTests;
  private final Set<String> stopped;

  public ProtectionIndex(Inventory inventory) {
    this.policies =
        new PolicyResolver.All(
            inventory.promises().schedules().stream().map(ScheduleView::schedule).toList(),
            inventory.promises().bootSchedules(),
            inventory.replicas());
    this.bootTests =
        inventory.promises().bootTests().stream().collect(Collectors.groupingBy(Verification::vm));
    this.stopped = Differences.stopped(inventory.differences());
  }

  /// @param vm null for a disk without a VM
  public Protection of(@Nullable String vm, List<String> disks) {
    return summary(policies.of(vm, disks), disks, vm != null && stopped.contains(vm));
  }

  public static Protection summary(Policy policy, List<String> disks, boolean stopped) {
    List<Keep> kept =
        disks.stream()
            .map(policy.schedules()::get)
            .map(schedule -> schedule == null ? Keep.NONE : schedule.keep())
            .toList();
    return new Protection(
        kept.isEmpty() || kept.contains(Keep.NONE) ? null : kept.getFirst().toString(),
        policy.values(Setting.TO),
        policy.values(Setting.TEST_BOOT).stream().findFirst().orElse(null),
        policy.values(Setting.DEST_KEEP).stream().findFirst().orElse(null),
        policy.values(Setting.AWAY),
        stopped);
  }

  /// Tests of a replica in another pool do not count: it may be that of another host's VM.
  public @Nullable Verification bootTest(String vm, List<String> disks) {
    return bootTests.getOrDefault(vm, List.of()).stream()
        .filter(each -> disks.stream().map(Addresses::pool).anyMatch(each.pool()::equals))
        .max(Comparator.comparing(Verification::time))
        .orElse(null);
  }

  /// True if any of these disks of a VM is scheduled or followed.
  boolean coversAny(String vm, List<String> disks) {
    return !policies.of(vm, List.of()).isDefault(Setting.KEEP)
        || disks.stream()
            .map(disk -> of(vm, List.of(disk)))
            .anyMatch(each -> each.keep() != null || !each.to().isEmpty());
  }
}
