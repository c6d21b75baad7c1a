// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.ApiException;
import io.varve.api.Permission;
import io.varve.api.protection.PolicySetting;
import io.varve.api.protection.ProtectHost;
import io.varve.api.protection.ProtectionSetting;
import io.varve.api.protection.SettingOrigin;
import io.varve.engine.CancelledException;
import io.varve.engine.VarveException;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.VmStatus;
import io.varve.engine.model.VmView;
import io.varve.engine.replica.Replicas;
import io.varve.engine.view.VmDirectory;
import io.varve.engine.vm.VmLink;
import io.varve.ops.ByteSize;
import io.varve.ops.Enums;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.hook.HookOutline;
import io.varve.ops.json.ApiJson;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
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
    Policy policy = withIndirect(now, followed ? List.of(to) : List.of());
    Map<String, List<String>> values = new TreeMap<>();
    List<String> own = new ArrayList<>();
    for (PolicySetting each : policy.all()) {
      if (!each.values().isEmpty()) {
        values.put(Enums.word(each.setting()), each.values());
      }
      if (each.origin() == SettingOrigin.VM) {
        own.add(Enums.word(each.setting()));
      }
    }
    // The source of an excluded disk may be a URL with credentials.
    values.computeIfPresent(
        Enums.word(ProtectionSetting.EXCLUDE),
        (_, disks) -> disks.stream().map(each -> each.split(" ", 2)[0]).toList());
    Membership membership = now.membership();
    Schedule schedule = now.records().schedule();
    return new HostSettings(
        HostSettings.FORMAT,
        context.internals().hypervisors().hostName(),
        to,
        domain.uuid(),
        vm.status() != VmStatus.OFF,
        domain.autostart(),
        values,
        own,
        membership != null ? membership.rule() : ruleAt(address),
        domain.networks().stream()
            .map(it ->
                new HostSettings.Network(it.name(), it.definition(), it.active(), it.autostart()))
            .toList(),
        HookOutline.all(context),
        schedule == null ? null : schedule.group());
  }

  /// Makes the schedule and the replication of a VM's pool or disks its own.
  private static Policy withIndirect(PolicyResolver.Resolved now, List<String> followed) {
    Policy policy = now.policy();
    ProtectionRecords records = now.records();
    if (records.schedule() == null && !records.others().isEmpty()) {
      Schedule other = records.ofDisks().stream().findFirst().orElse(records.others().getFirst());
      Map<ProtectionSetting, List<String>> values =
          new ProtectionRecords(other, List.of(), null, List.of(), List.of(), null).values();
      for (ProtectionSetting name :
          List.of(ProtectionSetting.KEEP, ProtectionSetting.AT, ProtectionSetting.QUIESCE)) {
        policy = policy.with(name, values.getOrDefault(name, List.of()), SettingOrigin.VM);
      }
    }
    Set<String> to = new TreeSet<>(policy.values(ProtectionSetting.TO));
    return to.addAll(followed)
        ? policy.with(ProtectionSetting.TO, List.copyOf(to), SettingOrigin.VM)
        : policy;
  }

  private @Nullable ProtectHost ruleAt(String address) throws IOException {
    return HostRules.all(context.home()).stream()
        .filter(rule -> new HostRules(context.home(), rule.libvirt()).has(address))
        .findFirst()
        .orElse(null);
  }
}
