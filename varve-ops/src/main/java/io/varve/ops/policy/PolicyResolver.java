// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.policy;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import io.varve.api.protection.ProtectHost;
import io.varve.api.protection.ProtectionSetting;
import io.varve.api.protection.SettingOrigin;
import io.varve.api.protection.VmPolicy;
import io.varve.api.recovery.VerificationSchedule;
import io.varve.engine.model.Cadence;
import io.varve.engine.model.CopyView;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.recovery.Verifications;
import io.varve.engine.view.Mirrors;
import io.varve.engine.view.VmDirectory;
import io.varve.ops.Addresses;
import io.varve.ops.Enums;
import io.varve.ops.OperationContext;
import io.varve.ops.copy.LongerRetention;
import io.varve.ops.machine.LibvirtDomains;
import io.varve.ops.machine.VmResults;
import io.varve.ops.recovery.VerificationHandlers;
import io.varve.ops.vm.VmAddresses;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Reads the [Policy] of a VM from its records and from the rule for all domains.
public record PolicyResolver(OperationContext context) {
  /// The [#obstacle] that ends with the registration of a domain.
  public static final String UNREGISTERED = "it has disks in a pool, and is not registered";

  /// The [#obstacle] of a domain whose disks are not where its VM has them.
  static final String UNDECIDED = "its disks need a decision; see varve vm protect --help";

  /// @param vm null for a domain that is not registered
  /// @param policy what `vm protect` can change; see [#effective]
  /// @param membership null unless a rule applies
  /// @param domain null unless libvirt had to be asked
  public record Resolved(
      @Nullable String vm,
      ProtectionRecords records,
      Policy policy,
      @Nullable Membership membership,
      Mirrors.@Nullable Domain domain) {
    /// The policy with what the VM gets from its pool and its disks.
    ///
    /// @param followed the destinations that all its disks are replicated to
    public Policy effective(Collection<String> followed) {
      Policy all = policy;
      Schedule other =
          Stream.of(ScheduleSubject.Kind.POOL, ScheduleSubject.Kind.DISK)
              .flatMap(kind -> records.schedulesOf(kind).stream())
              .findFirst()
              .orElse(null);
      if (records.schedule() == null && other != null) {
        Policy values =
            ProtectionRecords.policyOf(
                other, Enums.convert(other.subject().kind(), SettingOrigin.class));
        for (Setting<?> setting : Setting.OF_SCHEDULE) {
          all = all.from(values, setting);
        }
      }
      Set<String> to = new TreeSet<>(policy.get(Setting.TO));
      return to.addAll(followed)
          ? all.with(
              Setting.TO,
              to,
              policy.isDefault(Setting.TO) ? SettingOrigin.DISK : policy.origin(Setting.TO))
          : all;
    }
  }

  /// The schedules and the replication of all VMs and disks, read at once. A lookup takes a time
  /// that does not depend on the others.
  public static final class All {
    private final Map<ScheduleSubject, Schedule> schedules;
    private final Map<String, Verifications.Schedule> bootTests = new HashMap<>();
    private final Map<String, List<CopyView>> replicas;

    /// @param replicas by the disk's address
    public All(
        List<Schedule> schedules,
        List<VerificationSchedule> bootTests,
        Map<String, List<CopyView>> replicas) {
      this.schedules = ProtectionRecords.bySubject(schedules);
      for (VerificationSchedule each : bootTests) {
        Verifications.Spec spec =
            new Verifications.Spec(
                null, each.vm(), each.pattern(), Duration.ZERO, null, List.of(), null);
        this.bootTests.putIfAbsent(
            each.vm(),
            new Verifications.Schedule(spec, Cadence.parse(each.every()), null, null, null));
      }
      this.replicas = replicas;
    }

    /// The effective policy, without the settings for mirrors and without the rule's origins.
    ///
    /// @param vm null for disks without one
    public Policy of(@Nullable String vm, List<String> disks) {
      ProtectionRecords records = ProtectionRecords.of(vm, disks, schedules, bootTests.get(vm));
      return resolved(vm, records, null, null).effective(followed(disks, replicas));
    }
  }

  /// Reads only the settings, and asks no VM.
  public All all() {
    return new All(
        context.internals().vmSchedules().stored(),
        VerificationHandlers.schedules(context),
        replicas());
  }

  /// By the address of their disk.
  public Map<String, List<CopyView>> replicas() {
    return context.varve().copies().list((_, _) -> {}).stream()
        .collect(Collectors.groupingBy(CopyView::disk));
  }

  private static Set<String> followed(List<String> disks, Map<String, List<CopyView>> replicas) {
    Map<String, Long> counts =
        disks.stream()
            .flatMap(disk -> replicas.getOrDefault(disk, List.of()).stream())
            .filter(each -> each.following() || each.followedElsewhere())
            .collect(Collectors.groupingBy(CopyView::to, Collectors.counting()));
    counts.values().removeIf(count -> count < disks.size());
    return counts.keySet();
  }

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

  public boolean isRegistered(String vm) {
    return directory().find(vm).isPresent();
  }

  /// Resolves the subject of a request.
  ///
  /// @param name of a registered VM or of a domain
  /// @param identify find the VM of a domain even if there is no rule
  public Resolved of(String name, boolean identify) throws IOException {
    List<ProtectHost> rules = HostRules.all(context.home());
    String vm = isRegistered(name) ? name : null;
    Mirrors.Domain domain = null;
    // An unreachable libvirt must not hide a usage error where no VM has mirrors.
    if (vm == null
        && (identify
            || !rules.isEmpty()
            || directory().list().stream()
                .anyMatch(each -> mirrors().settings(each.name()).isPresent()))) {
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
  public Resolved of(Mirrors.Domain domain, ProtectHost rule) throws IOException {
    ProtectionRecords records = records(domain.vm());
    return resolved(
        domain.vm(),
        records,
        Membership.of(store(rule), rule, domain.uuid(), domain, records),
        domain);
  }

  /// The same subject, once its VM is known.
  public Resolved withVm(Resolved subject, String vm) {
    return resolved(vm, records(vm), subject.membership, subject.domain);
  }

  /// The settings of a registered VM, whatever their origin.
  public Policy stored(String vm) {
    return records(vm).policy(SettingOrigin.VM);
  }

  private HostRules store(ProtectHost rule) {
    return new HostRules(context.home(), rule.libvirt());
  }

  private ProtectionRecords records(@Nullable String vm) {
    return vm == null ? ProtectionRecords.NONE : ProtectionRecords.of(context, vm);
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

  private static Resolved resolved(
      @Nullable String vm,
      ProtectionRecords records,
      @Nullable Membership membership,
      Mirrors.@Nullable Domain domain) {
    Policy policy = records.policy(SettingOrigin.VM);
    if (membership != null && !records.isUnprotected()) {
      Policy rule = RequestSettings.of(membership.rule());
      for (Setting<?> setting : Setting.INHERITABLE) {
        SettingOrigin origin =
            !setting.appliesIn(policy)
                ? SettingOrigin.DEFAULT
                : membership.own().contains(setting) ? SettingOrigin.VM : rule.origin(setting);
        policy = policy.from(policy, setting, origin);
      }
      if (records.mirrors() != null && !membership.isIndependent(policy)) {
        policy = policy.from(policy, Setting.DISKS, SettingOrigin.RULE);
      }
    }
    return new Resolved(vm, records, policy, membership, domain);
  }

  /// Why no rule protects a domain; null if one can.
  public @Nullable String obstacle(Mirrors.Domain domain) {
    if (!domain.persistent()) {
      return "transient";
    }
    if (!domain.hasDisks() && !isDiskless(domain)) {
      return "has no writable disk";
    }
    String vm = domain.vm();
    if (vm == null && domain.inPools()) {
      return UNREGISTERED;
    }
    if (vm != null && context.internals().cloneUpkeep().expiry(vm).isPresent()) {
      return "is a clone that expires";
    }
    boolean owned =
        vm != null
            && mirrors().settings(vm).isEmpty()
            && !VmResults.disksInPools(context.internals().rollbacks().inspect(vm)).isEmpty();
    return owned == domain.inPools() ? null : UNDECIDED;
  }

  /// True if a domain has no disks, and its VM has not lost any.
  public boolean isDiskless(Mirrors.Domain domain) {
    VmDirectory.Listing vm =
        Optional.ofNullable(domain.vm()).flatMap(directory()::find).orElse(null);
    return !domain.hasDisks()
        && !domain.inPools()
        && (vm == null
            || (vm.disks().isEmpty() && vm.lost().isEmpty())
            || vm.disks().stream()
                .anyMatch(disk -> mirrors().contents(Addresses.pool(disk)).media().contains(disk)));
  }

  public VmPolicy show(String name) throws IOException {
    Resolved found = of(name, true);
    if (found.vm == null) {
      throw new ApiException(
          Problem.of(
              404,
              "vm-not-found",
              "there is no VM '%s'".formatted(name),
              "List the VMs and the unprotected domains: varve status"));
    }
    return describe(found, replicas());
  }

  /// @param replicas see [#replicas]
  public VmPolicy describe(Resolved found, Map<String, List<CopyView>> replicas)
      throws IOException {
    Policy policy = found.effective(followed(found.records.disks(), replicas));
    List<String> notes = new ArrayList<>();
    policy.schedules().values().stream()
        .filter(each -> each.subject().kind() != ScheduleSubject.Kind.VM)
        .distinct()
        .forEach(each ->
            notes.add(
                "the schedule of %s applies, and keeps %s".formatted(each.subject(), each.keep())));
    Schedule own = found.records.schedule();
    if (own != null) {
      notes.addAll(LongerRetention.notices(context, own, found.records.to()));
    }
    String label = own == null ? null : own.group();
    // The label still names the VMs that have left the group, or were renamed.
    List<String> members =
        label == null
            ? List.of()
            : context.internals().vmSchedules().stored().stream()
                .filter(each -> label.equals(each.group()))
                .map(each -> each.subject().name())
                .distinct()
                .sorted()
                .toList();
    List<ProtectionSetting> ofGroup = List.of();
    if (members.size() > 1) {
      notes.add(
          "its scheduled snapshots are taken at one instant for " + String.join(",", members));
      ofGroup = ofGroup(policy, members.stream().map(this::stored).toList());
    }
    Membership membership = found.membership;
    return new VmPolicy(
        Objects.requireNonNull(found.vm),
        membership == null || membership.ended() ? null : membership.store().libvirt(),
        policy.describe(Setting.all()),
        notes,
        ofGroup);
  }

  /// A setting of the VM is that of its group if all members have the same value.
  private static List<ProtectionSetting> ofGroup(Policy own, List<Policy> members) {
    return Setting.all().stream()
        .filter(each -> each.scope() != Setting.Scope.VM && own.origin(each) == SettingOrigin.VM)
        .filter(each -> members.stream().allMatch(member -> member.agrees(own, each)))
        .map(Setting::name)
        .toList();
  }

  /// Keeps the rules from protecting a VM again. Call it before its protection ends.
  public void recordEnd(String vm, @Nullable UUID id) throws IOException {
    for (ProtectHost rule : HostRules.all(context.home())) {
      Guest guest = guest(vm);
      HostRules store = store(rule);
      Optional<String> domain =
          guest != null && (store.has(guest.address()) || store.member(guest.uuid()).isPresent())
              ? Optional.of(guest.uuid())
              : id == null ? Optional.empty() : store.domainOf(id);
      if (domain.isPresent()) {
        new Membership(store, rule, domain.get(), Overrides.NONE, true)
            .finish(id, Policy.DEFAULT, true);
      }
    }
  }
}
