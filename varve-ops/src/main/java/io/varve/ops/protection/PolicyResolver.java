// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import io.varve.api.protection.ProtectHost;
import io.varve.api.protection.ProtectionSetting;
import io.varve.api.protection.SettingOrigin;
import io.varve.api.protection.VmPolicy;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.view.Mirrors;
import io.varve.engine.view.VmDirectory;
import io.varve.ops.OperationContext;
import io.varve.ops.copy.LongerRetention;
import io.varve.ops.machine.LibvirtDomains;
import io.varve.ops.machine.UncoveredDisks;
import io.varve.ops.machine.VmResults;
import io.varve.ops.vm.VmAddresses;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Reads the [Policy] of a VM from its records and from the rule for all domains.
record PolicyResolver(OperationContext context) {
  /// @param vm null for a domain that is not registered
  /// @param membership null unless a rule applies
  /// @param domain null unless libvirt had to be asked
  record Resolved(
      @Nullable String vm,
      ProtectionRecords records,
      Policy policy,
      @Nullable Membership membership,
      Mirrors.@Nullable Domain domain) {}

  private record Guest(String address, String uuid) {}

  /// Null unless the VM is a libvirt domain. Asks libvirt only if its UUID is not recorded.
  private @Nullable Guest guest(String vm) {
    return directory()
        .guest(vm)
        .flatMap(known ->
            Optional.ofNullable(known.uuid())
                .or(() -> mirrors().domain(known.address()).map(Mirrors.Domain::uuid))
                .map(uuid -> new Guest(known.address(), uuid)))
        .orElse(null);
  }

  private Mirrors mirrors() {
    return context.internals().mirrors();
  }

  private VmDirectory directory() {
    return context.internals().vmDirectory();
  }

  boolean isRegistered(String vm) {
    return directory().find(vm).isPresent();
  }

  /// Resolves the subject of a request.
  ///
  /// @param name of a registered VM or of a domain
  /// @param identify find the VM of a domain even if there is no rule
  Resolved of(String name, boolean identify) throws IOException {
    List<ProtectHost> rules = HostRules.all(context.home());
    String vm = isRegistered(name) ? name : null;
    Mirrors.Domain domain = null;
    if (vm == null && (identify || !rules.isEmpty())) {
      domain =
          mirrors()
              .domain(VmAddresses.LIBVIRT + new LibvirtDomains(context).qualify(name))
              .orElse(null);
      vm = domain == null ? null : domain.vm();
    }
    Guest guest =
        domain != null
            ? new Guest(domain.address(), domain.uuid())
            : vm == null || rules.isEmpty() ? null : guest(vm);
    ProtectionRecords records = records(vm);
    ProtectHost rule = guest == null ? null : ruleOf(guest, rules);
    if (rule == null || guest == null) {
      return resolved(vm, records, null, domain);
    }
    if (records.isUnprotected()) {
      domain = domain == null ? mirrors().domain(guest.address()).orElse(null) : domain;
      if (domain == null || obstacle(domain) != null) {
        return resolved(vm, records, null, domain);
      }
    }
    if (domain == null && records.mirrors() != null && store(rule).member(guest.uuid()).isEmpty()) {
      domain = mirrors().domain(guest.address()).orElse(null);
    }
    return resolved(
        vm, records, Membership.of(store(rule), rule, guest.uuid(), domain, records), domain);
  }

  /// Resolves a domain under a rule, which need not be stored yet.
  Resolved of(Mirrors.Domain domain, ProtectHost rule) throws IOException {
    ProtectionRecords records = records(domain.vm());
    return resolved(
        domain.vm(),
        records,
        Membership.of(store(rule), rule, domain.uuid(), domain, records),
        domain);
  }

  /// The settings of a registered VM, whatever their origin.
  Policy stored(String vm) {
    return resolved(vm, records(vm), null, null).policy;
  }

  private HostRules store(ProtectHost rule) {
    return new HostRules(context.home(), rule.libvirt());
  }

  private ProtectionRecords records(@Nullable String vm) {
    return vm == null ? ProtectionRecords.NONE : ProtectionRecords.of(context.varve(), vm);
  }

  /// Two URIs may lead to one daemon, so a rule that knows the domain applies too.
  private @Nullable ProtectHost ruleOf(Guest guest, List<ProtectHost> rules) throws IOException {
    for (ProtectHost rule : rules) {
      if ((store(rule).has(guest.address()) || store(rule).member(guest.uuid()).isPresent())
          && rule.except().stream().noneMatch(each -> HostRules.matches(each, guest.address()))) {
        return rule;
      }
    }
    return null;
  }

  private Resolved resolved(
      @Nullable String vm,
      ProtectionRecords records,
      @Nullable Membership membership,
      Mirrors.@Nullable Domain domain) {
    Map<ProtectionSetting, List<String>> values = records.values();
    if (vm != null) {
      values.put(
          ProtectionSetting.EXCLUDE,
          UncoveredDisks.exclusions(context, vm).stream().map(PolicyResolver::label).toList());
      if (context.internals().intakes().isAutomatic(vm)) {
        values.put(ProtectionSetting.TAKE_IN, List.of("auto"));
      }
    }
    Policy policy = Policy.of(values, SettingOrigin.VM);
    if (membership != null && !records.isUnprotected()) {
      Policy rule = RequestSettings.of(membership.rule());
      for (ProtectionSetting name : Policy.INHERITABLE) {
        SettingOrigin origin =
            !policy.applies(name)
                ? SettingOrigin.DEFAULT
                : membership.own().contains(name) ? SettingOrigin.VM : rule.get(name).origin();
        policy = policy.with(name, policy.values(name), origin);
      }
      if (records.mirrors() != null && !membership.isIndependent(policy)) {
        policy = policy.with(ProtectionSetting.DISKS, Policy.IN_PLACE, SettingOrigin.RULE);
      }
    }
    return new Resolved(vm, records, policy, membership, domain);
  }

  private static String label(Mirrors.Exclusion disk) {
    return disk.source() == null ? disk.device() : disk.device() + " (" + disk.source() + ")";
  }

  /// Why no rule protects a domain; null if one can.
  @Nullable String obstacle(Mirrors.Domain domain) {
    if (!domain.persistent()) {
      return "transient";
    }
    if (!domain.hasDisks()) {
      return "has no writable disk";
    }
    if (domain.drill()) {
      return "a drill";
    }
    String vm = domain.vm();
    boolean owned =
        vm != null
            && mirrors().settings(vm).isEmpty()
            && !VmResults.disksInPools(context.internals().rollbacks().inspect(vm)).isEmpty();
    return owned == domain.inPools()
        ? null
        : "its disks need a decision; see varve vm protect --help";
  }

  VmPolicy show(String name) throws IOException {
    Resolved found = of(name, true);
    if (found.vm == null) {
      throw new ApiException(
          Problem.of(
              404,
              "vm-not-found",
              "there is no VM '%s'".formatted(name),
              "List the VMs and the unprotected domains: varve status"));
    }
    return describe(found);
  }

  VmPolicy describe(Resolved found) throws IOException {
    List<String> notes = new ArrayList<>();
    for (Schedule each : found.records.others()) {
      if (found.records.schedule() == null || each.subject().kind() == ScheduleSubject.Kind.DISK) {
        notes.add(
            "the schedule of %s applies, and keeps %s".formatted(each.subject(), each.keep()));
      }
    }
    Schedule own = found.records.schedule();
    if (own != null) {
      notes.addAll(LongerRetention.notices(context, own, found.records.to()));
    }
    if (own != null && own.group() != null) {
      // The label still names the VMs that have left the group, or were renamed.
      List<String> members =
          context.internals().vmSchedules().stored().stream()
              .filter(each -> Objects.equals(own.group(), each.group()))
              .map(each -> each.subject().name())
              .distinct()
              .sorted()
              .toList();
      if (members.size() > 1) {
        notes.add(
            "its scheduled snapshots are taken at one instant for " + String.join(",", members));
      }
    }
    Membership membership = found.membership;
    return new VmPolicy(
        Objects.requireNonNull(found.vm),
        membership == null || membership.ended() ? null : membership.store().libvirt(),
        found.policy.all(),
        notes);
  }

  /// Keeps the rules from protecting a VM again. Call it before its protection ends.
  void recordEnd(String vm, @Nullable UUID id) throws IOException {
    for (ProtectHost rule : HostRules.all(context.home())) {
      Guest guest = guest(vm);
      HostRules store = store(rule);
      Optional<String> domain =
          guest != null && (store.has(guest.address()) || store.member(guest.uuid()).isPresent())
              ? Optional.of(guest.uuid())
              : id == null ? Optional.empty() : store.domainOf(id);
      if (domain.isPresent()) {
        new Membership(store, rule, domain.get(), Set.of(), true).finish(id, Policy.DEFAULT, true);
      }
    }
  }
}
