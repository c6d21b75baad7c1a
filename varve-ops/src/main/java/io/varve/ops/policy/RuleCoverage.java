// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.policy;

import io.varve.api.protection.ProtectHost;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.view.Mirrors;
import io.varve.engine.view.VmDirectory;
import io.varve.ops.OperationContext;
import io.varve.ops.vm.SelfTestNames;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Compares the domains of a rule for all domains with the protection that they have.
public record RuleCoverage(OperationContext context, ProtectHost rule) {
  /// A domain that the rule covers, and that lacks some of its protection.
  ///
  /// @param vm null if it is not registered
  /// @param wanted what `vm protect` must be given; null if applying the rule is enough
  /// @param obstacle why neither helps; null if there is none
  public record Gap(
      String domain,
      @Nullable String vm,
      String problem,
      @Nullable Policy wanted,
      @Nullable String obstacle) {
    public String name() {
      return vm == null ? domain : vm;
    }
  }

  private HostRules store() {
    return new HostRules(context.home(), rule.libvirt());
  }

  /// The addresses of the connection's domains by UUID, in the order of the addresses.
  public Map<String, String> domains() {
    Map<String, String> sorted = new LinkedHashMap<>();
    context.internals().mirrors().domains(store().address("*")).entrySet().stream()
        .filter(each -> !SelfTestNames.isDomain(HostRules.name(each.getValue())))
        .sorted(Map.Entry.comparingByValue())
        .forEach(each -> sorted.put(each.getKey(), each.getValue()));
    return sorted;
  }

  /// Why the rule does not set a domain up; null if it can.
  public @Nullable String obstacle(Mirrors.Domain domain) throws IOException {
    if (domain.vm() == null) {
      UUID former = store().member(domain.uuid()).map(HostRules.Member::vm).orElse(null);
      if (context.internals().vmDirectory().suspended().stream()
          .anyMatch(each ->
              (former != null && former.equals(each.id()))
                  || (domain.inPools() && each.name().equals(domain.name())))) {
        return "its protection is suspended";
      }
      if (context.internals().restores().pending().stream()
          .anyMatch(each -> each.name().equals(domain.name()))) {
        return "it is being restored";
      }
    }
    return new PolicyResolver(context).obstacle(domain);
  }

  /// Asks libvirt only about the domains that may have one.
  ///
  /// @param policies see [PolicyResolver#all]
  public List<Gap> gaps(PolicyResolver.All policies) throws IOException {
    VmDirectory directory = context.internals().vmDirectory();
    Policy wanted = RequestSettings.of(rule);
    Map<String, Policy> byUuid = new HashMap<>();
    for (VmDirectory.Listing vm : directory.list()) {
      directory
          .guest(vm.name())
          .map(VmDirectory.Guest::uuid)
          .ifPresent(uuid -> byUuid.put(uuid, policies.of(vm.name(), vm.disks())));
    }
    List<Gap> gaps = new ArrayList<>();
    for (Map.Entry<String, String> each : domains().entrySet()) {
      Policy policy = byUuid.get(each.getKey());
      if ((policy == null || !lacking(policy, wanted).isEmpty())
          && rule.except().stream()
              .noneMatch(pattern -> HostRules.matches(pattern, each.getValue()))
          && store().member(each.getKey()).filter(HostRules.Member::ended).isEmpty()) {
        Mirrors.Domain domain = context.internals().mirrors().domain(each.getValue()).orElse(null);
        if (domain != null) {
          gap(domain, wanted).ifPresent(gaps::add);
        }
      }
    }
    return gaps;
  }

  private static List<Setting<?>> lacking(Policy policy, Policy rule) {
    return Overrides.ADDITIVE.stream()
        .filter(each -> each != Setting.DEST_KEEP || !policy.isDefault(each))
        .filter(each -> !Overrides.covers(policy, each, rule))
        .toList();
  }

  private Optional<Gap> gap(Mirrors.Domain domain, Policy ofRule) throws IOException {
    PolicyResolver.Resolved now = new PolicyResolver(context).of(domain, rule);
    Membership membership = Objects.requireNonNull(now.membership());
    Policy policy = now.effective(List.of());
    List<Setting<?>> lacking = lacking(policy, ofRule);
    String obstacle = obstacle(domain);
    boolean undecided = PolicyResolver.UNDECIDED.equals(obstacle);
    if (lacking.isEmpty()
        || membership.ended()
        || (obstacle != null && !undecided && !obstacle.equals(PolicyResolver.UNREGISTERED))) {
      return Optional.empty();
    }
    Policy wanted = Policy.DEFAULT;
    for (Setting<?> setting : lacking) {
      if (membership.own().contains(setting) && !membership.overrides().adds(setting)) {
        wanted = wanted.from(Overrides.sum(policy, setting, ofRule), setting);
      }
    }
    String problem =
        now.records().isUnprotected()
            ? "the rule for all domains covers it, and has not protected it yet"
            : lacking.stream()
                .map(each ->
                    each.word()
                        + " "
                        + each.display(
                            each == Setting.DEST_KEEP && ofRule.isDefault(each)
                                ? ofRule.values(Setting.KEEP)
                                : ofRule.values(each)))
                .collect(
                    Collectors.joining("; ", "it lacks what the rule for all domains has: ", ""));
    String blocked =
        undecided
            ? obstacle
            : now.records().schedule() == null
                    && !now.records().schedulesOf(ScheduleSubject.Kind.DISK).isEmpty()
                ? "its disks have schedules of their own; see varve schedule list"
                : null;
    return Optional.of(
        new Gap(
            domain.name(),
            domain.vm(),
            problem,
            wanted == Policy.DEFAULT ? null : wanted,
            blocked));
  }
}
