// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.ApiException;
import io.varve.api.Permission;
import io.varve.api.protection.ProtectHost;
import io.varve.api.protection.SettingOrigin;
import io.varve.engine.CancelledException;
import io.varve.engine.VarveException;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.VmDiskView;
import io.varve.engine.model.VmSnapshotView;
import io.varve.engine.model.VmStatus;
import io.varve.engine.model.VmView;
import io.varve.engine.replica.Replicas;
import io.varve.engine.view.Mirrors;
import io.varve.engine.view.VmDirectory;
import io.varve.engine.vm.VmLink;
import io.varve.ops.Addresses;
import io.varve.ops.ByteSize;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.goal.StoredNetwork;
import io.varve.ops.goal.StoredPool;
import io.varve.ops.hook.HookOutline;
import io.varve.ops.json.ApiJson;
import io.varve.ops.policy.HostRules;
import io.varve.ops.policy.Membership;
import io.varve.ops.policy.Policy;
import io.varve.ops.policy.PolicyResolver;
import io.varve.ops.policy.Setting;
import io.varve.ops.policy.StoredSchedule;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/// Collects the [HostSettings] of a VM for a transfer.
public record SettingsCapture(OperationContext context) {
  /// See [OperationContext#hostSettings]. Only administrators may read the rule and the hooks.
  public @Nullable String of(VmView vm, String to, boolean followed) {
    if (!context.caller().has(Permission.ADMINISTER)
        || context.caller().isLimitedToPools()
        || vm.status() == VmStatus.UNREACHABLE) {
      return null;
    }
    try {
      VmDirectory.Guest guest = context.internals().vmDirectory().guest(vm.name()).orElse(null);
      String text = guest == null ? null : ApiJson.compact(read(vm, guest.address(), to, followed));
      if (text == null
          || text.getBytes(StandardCharsets.UTF_8).length <= Replicas.Settings.MAX_BYTES) {
        return text;
      }
      warn(vm, to, "with its networks, they exceed " + ByteSize.human(Replicas.Settings.MAX_BYTES));
    } catch (CancelledException e) {
      throw e;
    } catch (IOException | VarveException | ApiException e) {
      warn(vm, to, Problems.of(e).detail());
    }
    return null;
  }

  private void warn(VmView vm, String to, String reason) {
    context.warn(
        "the settings of VM '%s' in %s are not updated: %s".formatted(vm.name(), to, reason));
  }

  private HostSettings read(VmView vm, String address, String to, boolean followed)
      throws IOException {
    VmLink.Surroundings domain = context.internals().hypervisors().surroundings(vm.name());
    PolicyResolver.Resolved now = new PolicyResolver(context).of(vm.name(), false);
    Policy policy = now.effective(followed ? List.of(to) : List.of());
    Map<String, List<String>> values = policy.print();
    // The source of an excluded disk may be a URL with credentials.
    values.replace(
        Setting.EXCLUDE.word(),
        policy.get(Setting.EXCLUDE).stream().map(Mirrors.Exclusion::device).toList());
    Membership membership = now.membership();
    Schedule schedule = now.records().schedule();
    List<StoredSchedule> schedules = new ArrayList<>();
    if (schedule != null) {
      schedules.add(StoredSchedule.of(schedule, null));
    }
    for (VmDiskView disk : vm.disks()) {
      Schedule other = policy.schedules().get(disk.disk());
      if (other != null && !other.equals(schedule)) {
        schedules.add(StoredSchedule.of(other, disk.device()));
      }
    }
    List<String> pools = now.records().disks().stream().map(Addresses::pool).toList();
    SentDomains sent = new SentDomains(context);
    sent.add(domain.uuid(), address, to);
    return new HostSettings(
        HostSettings.FORMAT,
        context.internals().hypervisors().hostName(),
        to,
        domain.uuid(),
        vm.status() != VmStatus.OFF,
        domain.autostart(),
        values,
        Setting.all().stream().filter(each -> isOwn(each, policy, now)).map(Setting::word).toList(),
        membership != null ? membership.rule() : ruleAt(address),
        domain.networks().stream().map(StoredNetwork::of).toList(),
        HookOutline.all(context),
        schedule == null ? null : schedule.group(),
        schedules,
        pools.stream().findFirst().map(context.internals().poolIds()::get).orElse(null),
        events(vm, schedule, sent.deleted(to)),
        domain.storagePools().stream().map(StoredPool::of).toList(),
        context.internals().poolsWithoutSpace().stream()
            .filter(each -> pools.contains(each.name()))
            .map(each -> each.path().toString())
            .toList());
  }

  private @Nullable VmEvents events(
      VmView vm, @Nullable Schedule schedule, List<VmEvents.Deletion> deleted) {
    List<String> ungrouped =
        vm.snapshots().stream()
            .filter(each -> schedule != null && schedule.group() != null && each.group().isEmpty())
            .map(VmSnapshotView::name)
            .toList();
    VmEvents events =
        new VmEvents(context.internals().restores().histories().reverts(vm), ungrouped, deleted);
    return events.equals(VmEvents.NONE) ? null : events;
  }

  /// An override counts even while it has no effect.
  private static boolean isOwn(Setting<?> setting, Policy effective, PolicyResolver.Resolved now) {
    return now.membership() == null
        ? effective.isSet(setting) || setting.scope() == Setting.Scope.RULE
        : now.membership().own().contains(setting)
            || !effective.agrees(now.policy(), setting)
            || effective.origin(setting) == SettingOrigin.VM;
  }

  private @Nullable ProtectHost ruleAt(String address) throws IOException {
    return HostRules.all(context.home()).stream()
        .filter(rule -> new HostRules(context.home(), rule.libvirt()).has(address))
        .findFirst()
        .orElse(null);
  }
}
