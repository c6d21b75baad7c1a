// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.ApiException;
import io.varve.api.Permission;
import io.varve.api.Problem;
import io.varve.api.protection.HostProtection;
import io.varve.api.protection.HostRule;
import io.varve.api.protection.ListHostRules;
import io.varve.api.protection.ProtectHost;
import io.varve.api.protection.ProtectVm;
import io.varve.api.protection.ProtectionPart;
import io.varve.api.protection.ProtectionReport;
import io.varve.api.protection.ProtectionStep;
import io.varve.api.protection.UnprotectHost;
import io.varve.api.protection.VmPolicy;
import io.varve.engine.CancelledException;
import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import io.varve.engine.model.CopyView;
import io.varve.engine.model.EventSubject;
import io.varve.engine.model.FailureCause;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.UpkeepEvent;
import io.varve.engine.view.Mirrors;
import io.varve.engine.view.VmDirectory;
import io.varve.ops.Enums;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.health.UpkeepFailure;
import io.varve.ops.hook.Failure;
import io.varve.ops.machine.LibvirtDomains;
import io.varve.ops.policy.HostRules;
import io.varve.ops.policy.Membership;
import io.varve.ops.policy.Policy;
import io.varve.ops.policy.PolicyResolver;
import io.varve.ops.policy.RequestSettings;
import io.varve.ops.policy.RuleCoverage;
import io.varve.ops.policy.Setting;
import io.varve.ops.relocate.LostPools;
import io.varve.ops.repository.RepositoryArchive;
import io.varve.ops.vm.VmAddresses;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Applies the rule of `vm protect --all` to each domain, as a [PolicyChange] without settings.
public final class HostRuleRun {
  private static final String HAS_OWN = "has its own settings";

  private final OperationContext context;
  private final Mirrors mirrors;
  private final PolicyResolver resolver;
  private final HostRules store;
  private final RuleCoverage coverage;
  private final ProtectHost rule;
  private final boolean dryRun;
  private final boolean inUpkeep;
  private final SpaceForecast forecast;
  private final StoredHistories histories;

  /// The request edits a stored rule, and names its retention at the destinations.
  private boolean namesRetention;

  /// See [PolicyChange#freesMirrors].
  private @Nullable Boolean freesMirrors;

  private final List<ProtectionReport> covered = new ArrayList<>();
  private final List<ProtectionReport> ended = new ArrayList<>();

  /// The part of `skipped` that has its own settings.
  private final List<String> independent = new ArrayList<>();

  private final List<String> skipped = new ArrayList<>();

  private HostRuleRun(
      OperationContext context, ProtectHost rule, boolean dryRun, boolean inUpkeep) {
    this.context = context;
    this.mirrors = context.internals().mirrors();
    this.resolver = new PolicyResolver(context);
    this.store = new HostRules(context.home(), rule.libvirt());
    this.rule = rule;
    this.coverage = new RuleCoverage(context, rule);
    this.dryRun = dryRun;
    this.inUpkeep = inUpkeep;
    this.forecast = new SpaceForecast(context, dryRun);
    this.histories = new StoredHistories(context);
  }

  static HostProtection protect(ProtectHost request, OperationContext context) throws IOException {
    HostRules store = store(request.libvirt(), context, domains -> domains.connection(null));
    ProtectHost rule = HostRuleEdit.merge(request, store, context, true);
    ProtectionPlan shared = HostRuleEdit.check(rule, context);
    HostRuleRun run = new HostRuleRun(context, rule, request.dryRun(), false);
    run.namesRetention = request.destKeep() != null && store.rule().isPresent();
    run.freesMirrors = PolicyChange.freesMirrors(request.direct(), request.freeMirrors());
    Map<String, String> domains = run.domains();
    if (!request.dryRun()) {
      PlacementSteps.of(RequestSettings.of(rule), context)
          .createPool(Objects.requireNonNull(rule.pool()));
      store.store(rule);
      shared.run(false).steps().stream()
          .filter(step -> step.problem() != null)
          .forEach(step -> context.warn(step.problem() + ". " + step.cure()));
    }
    HostProtection result = run.apply(domains, rule.except());
    run.recordFailures(domains);
    if (request.pool() != null) {
      StorageAdvice.warnOfMirrorsElsewhere(context, result.vms(), request.pool());
    }
    return result;
  }

  /// A domain that could not be registered has no other finding until the next upkeep.
  private void recordFailures(Map<String, String> domains) {
    if (!dryRun) {
      UpkeepFailure.replaceOfRule(
          context,
          domains.values().stream()
              .map(address -> EventSubject.domain(HostRules.name(address)))
              .collect(Collectors.toSet()),
          covered.stream()
              .filter(each -> !each.ok() && !resolver.isRegistered(each.vm()))
              .map(each -> event(each, ""))
              .flatMap(each ->
                  Stream.ofNullable(each.cause())
                      .map(cause -> new Failure(each.subject(), cause, each.text(), each.cure())))
              .toList());
    }
  }

  /// @param otherwise chooses the connection if none is requested, and the system's has no rule
  private static HostRules store(
      @Nullable String requested,
      OperationContext context,
      Function<LibvirtDomains, @Nullable String> otherwise)
      throws IOException {
    HostRules store = new HostRules(context.home(), requested);
    return requested != null || store.rule().isPresent()
        ? store
        : new HostRules(context.home(), otherwise.apply(new LibvirtDomains(context)));
  }

  static HostProtection unprotect(UnprotectHost request, OperationContext context)
      throws IOException {
    context.cluster().ifPresent(cluster -> cluster.view().requireQuorum());
    HostRules store = store(request.libvirt(), context, LibvirtDomains::defaultUri);
    ProtectHost rule =
        store
            .rule()
            .orElseThrow(() ->
                ProtectionPlan.failure(
                    "there is no rule for the domains of " + store.libvirt(),
                    "List the rules and their connections: varve vm protect --all --show"));
    HostRuleRun run = new HostRuleRun(context, rule, request.dryRun(), false);
    Map<String, String> domains = run.domains();
    HostProtection result = run.apply(domains, List.of("*"));
    run.recordFailures(domains);
    if (result.done() && result.ok()) {
      store.delete();
    }
    return new HostProtection(
        result.libvirt(),
        result.done(),
        result.ok(),
        List.of(),
        result.ended(),
        run.independent,
        List.of());
  }

  static List<HostRule> list(ListHostRules request, OperationContext context) throws IOException {
    List<HostRule> rules = new ArrayList<>();
    for (ProtectHost rule : HostRules.all(context.home())) {
      if (request.libvirt() == null || request.libvirt().equals(rule.libvirt())) {
        rules.add(new HostRuleRun(context, rule, true, false).describe());
      }
    }
    return rules;
  }

  public static boolean hasRules(OperationContext context) throws IOException {
    return !HostRules.all(context.home()).isEmpty();
  }

  /// Applies the stored rules to the domains that need it.
  public static void upkeep(OperationContext context, boolean dryRun, Consumer<UpkeepEvent> events)
      throws IOException {
    for (ProtectHost rule :
        context.caller().has(Permission.ADMINISTER) && !context.caller().isLimitedToPools()
            ? HostRules.all(context.home())
            : List.<ProtectHost>of()) {
      HostRuleRun run = new HostRuleRun(context, rule, dryRun, true);
      try {
        HostProtection result = run.apply(run.domains(), rule.except());
        result
            .vms()
            .forEach(
                vm -> events.accept(event(vm, dryRun ? "would be protected" : "now protected")));
        result
            .ended()
            .forEach(vm ->
                events.accept(
                    event(vm, dryRun ? "its protection would end" : "no longer protected")));
      } catch (RefusedException e) {
        events.accept(
            UpkeepEvent.failed(
                EventSubject.of("domains"),
                FailureCause.of(FailureCause.Step.OTHER, e.code()),
                e.reason(),
                e.cure()));
      }
    }
  }

  /// The retention of a replica can be set only after its first transfer, so that is no failure.
  private static UpkeepEvent event(ProtectionReport vm, String outcome) {
    for (ProtectionStep step : vm.steps()) {
      if (step.problem() != null && step.part() != ProtectionPart.RETENTION) {
        return UpkeepEvent.failed(
            EventSubject.domain(vm.vm()),
            FailureCause.of(FailureCause.Step.RULE, Enums.word(step.part())),
            "the rule for all domains failed: " + step.problem(),
            Objects.requireNonNullElse(step.cure(), ""));
      }
    }
    return new UpkeepEvent(
        UpkeepEvent.Kind.NOTE,
        EventSubject.vm(vm.vm()),
        List.of(),
        outcome + " by the rule for all domains",
        "",
        0,
        List.of());
  }

  /// Their addresses by UUID, in the order of the addresses.
  private Map<String, String> domains() {
    if (!store.libvirt().matches("[^#]+://[^#]*")) {
      throw ApiException.usage("`libvirt` must be a URI", "write: `libvirt` qemu:///system");
    }
    return coverage.domains();
  }

  /// Empty if it has gone since it was listed.
  private Optional<Mirrors.Domain> domain(String uuid, String address) {
    return mirrors.domain(address).filter(found -> found.uuid().equals(uuid));
  }

  private static boolean matches(List<String> patterns, String address) {
    return patterns.stream().anyMatch(pattern -> HostRules.matches(pattern, address));
  }

  private List<String> unmatched(Map<String, String> domains) {
    return rule.except().stream()
        .filter(pattern ->
            domains.values().stream().noneMatch(each -> HostRules.matches(pattern, each)))
        .toList();
  }

  private HostRule describe() throws IOException {
    List<VmPolicy> policies = new ArrayList<>();
    List<String> pending = new ArrayList<>();
    List<String> excepted = new ArrayList<>();
    List<String> unmatched = List.of();
    String problem = null;
    Map<String, List<CopyView>> replicas = resolver.replicas();
    try {
      Map<String, String> domains = domains();
      unmatched = unmatched(domains);
      for (Map.Entry<String, String> each : domains.entrySet()) {
        if (matches(rule.except(), each.getValue())) {
          excepted.add(HostRules.name(each.getValue()));
          continue;
        }
        Mirrors.Domain domain = domain(each.getKey(), each.getValue()).orElse(null);
        if (domain != null) {
          PolicyResolver.Resolved now = resolver.of(domain, rule);
          String reason = reasonToSkip(domain, now);
          if (reason != null) {
            skipped.add(domain.name() + ": " + reason);
          } else if (now.records().isUnprotected()) {
            pending.add(domain.name());
          } else {
            policies.add(resolver.describe(now, replicas));
          }
        }
      }
    } catch (RefusedException e) {
      problem = e.getMessage();
    }
    return new HostRule(
        store.libvirt(),
        Objects.requireNonNull(rule.pool()),
        RequestSettings.of(rule).describe(Setting.INHERITABLE),
        rule.except(),
        unmatched,
        policies,
        pending,
        excepted,
        skipped,
        problem);
  }

  /// @param domains see [#domains]
  private HostProtection apply(Map<String, String> domains, List<String> except)
      throws IOException {
    Map<UUID, Schedule> scheduled = inUpkeep ? scheduledVms() : Map.of();
    MirrorBudget budget =
        MirrorBudget.of(inUpkeep ? Map.of() : added(domains, except), rule, context);
    for (Map.Entry<String, String> each : budget.order(domains).entrySet()) {
      String name = HostRules.name(each.getValue());
      boolean excepted = matches(except, each.getValue());
      try {
        budget.require(each.getKey());
        HostRules.Member member = store.member(each.getKey()).orElse(null);
        if (excepted && member == null) {
          skipped.add(name + ": excepted");
        } else if (!inUpkeep || member == null || !isSettled(member, scheduled)) {
          Mirrors.Domain domain = domain(each.getKey(), each.getValue()).orElse(null);
          if (domain != null) {
            apply(
                excepted ? domain : registered(domain),
                member == null ? store.inherited(domain) : member,
                excepted);
          }
        }
      } catch (CancelledException e) {
        throw e;
      } catch (VarveException | ApiException e) {
        (excepted ? ended : covered).add(failure(name, Problems.of(e), excepted));
      }
    }
    covered.sort(Comparator.comparing(ProtectionReport::vm));
    return new HostProtection(
        store.libvirt(),
        !dryRun,
        Stream.concat(covered.stream(), ended.stream()).allMatch(ProtectionReport::ok),
        covered,
        ended,
        skipped,
        unmatched(domains));
  }

  /// The domains that the rule covers for the first time.
  private Map<String, String> added(Map<String, String> domains, List<String> except)
      throws IOException {
    Map<String, String> added = new LinkedHashMap<>();
    for (Map.Entry<String, String> each : domains.entrySet()) {
      if (!matches(except, each.getValue()) && store.member(each.getKey()).isEmpty()) {
        added.put(each.getKey(), each.getValue());
      }
    }
    return added;
  }

  private Map<UUID, Schedule> scheduledVms() {
    Map<UUID, Schedule> all = new HashMap<>();
    for (Schedule each : context.internals().vmSchedules().stored()) {
      if (each.subject().kind() == ScheduleSubject.Kind.VM) {
        context
            .internals()
            .vmDirectory()
            .id(each.subject().name())
            .ifPresent(id -> all.put(id, each));
      }
    }
    return all;
  }

  /// True if upkeep need not ask the domain. A release, a delete or a restore ends the schedule,
  /// and `schedule set` may have shortened it.
  private boolean isSettled(HostRules.Member member, Map<UUID, Schedule> scheduled) {
    Schedule schedule = scheduled.get(member.vm());
    Policy applied = member.applied();
    return HostRules.version(rule).equals(member.rule())
        && (member.ended()
            || (schedule != null
                && (applied == null
                    || applied.get(Setting.KEEP).equals(Setting.Retention.of(schedule)))));
  }

  private ProtectionReport failure(String name, Problem problem, boolean excepted) {
    String cure =
        (excepted ? "" : "To leave out the whole domain, add it to the rule's --except. ")
            + Objects.requireNonNullElse(problem.cure(), "");
    return new ProtectionReport(
        name,
        !dryRun,
        false,
        List.of(
            new ProtectionStep(
                ProtectionPart.DISKS, "apply the rule", problem.detail(), cure.strip(), null)),
        List.of(),
        List.of(),
        List.of(),
        List.of());
  }

  /// Registers a domain that has disks in a pool. Upkeep does not, because a clone or a restore may
  /// be about to.
  private Mirrors.Domain registered(Mirrors.Domain found) throws IOException {
    boolean added =
        !dryRun
            && !inUpkeep
            && found.vm() == null
            && LostPools.addThoseAt(found.address(), found.name(), context);
    Mirrors.Domain domain = added ? mirrors.domain(found.address()).orElse(found) : found;
    if (dryRun || inUpkeep || !PolicyResolver.UNREGISTERED.equals(coverage.obstacle(domain))) {
      return domain;
    }
    Set<String> taken = new HashSet<>();
    for (VmDirectory.Listing vm : context.internals().vmDirectory().list()) {
      if (context.internals().vmDirectory().guest(vm.name()).isPresent()) {
        taken.add(vm.name());
      }
    }
    context.varve().vms().add(RepositoryArchive.freeName(domain.name(), taken), domain.address());
    return mirrors.domain(domain.address()).orElse(domain);
  }

  private void apply(Mirrors.Domain domain, HostRules.@Nullable Member member, boolean excepted)
      throws IOException {
    PolicyResolver.Resolved now = resolver.of(domain, rule);
    Membership membership = Objects.requireNonNull(now.membership());
    // Accepting a plain mirror is no reason to keep a protection.
    boolean overrides = !Set.of(Setting.PLAIN_MIRROR).containsAll(membership.own());
    if (membership.isIndependent(now.policy()) || (excepted && overrides)) {
      independent.add(domain.name() + ": " + HAS_OWN);
      skipped.add(independent.getLast());
      settle(now, member);
      return;
    }
    if (excepted) {
      end(now);
      return;
    }
    String reason = reasonToSkip(domain, now);
    if (reason != null) {
      skipped.add(domain.name() + ": " + reason);
      return;
    }

    PolicyChange change =
        new PolicyChange(context, ProtectVm.of(name(domain)).dryRun(dryRun).build(), now);
    change.forecast = forecast;
    change.histories = histories;
    change.freesMirrors = freesMirrors;
    change.namesRetention =
        namesRetention
            && member != null
            && !now.records().isUnprotected()
            && !membership.own().contains(Setting.DEST_KEEP);
    if (inUpkeep && member != null && member.rule() != null && change.isInherited(now.policy())) {
      settle(now, member);
    } else {
      // Upkeep queues its pulls, so that they delay no other VM.
      boolean pulls = now.records().mirrors() != null;
      covered.add(change.run(inUpkeep && (now.records().isUnprotected() || pulls)));
      context.event(covered.getLast());
    }
  }

  /// How a request names a domain.
  private String name(Mirrors.Domain domain) {
    if (domain.vm() != null) {
      return domain.vm();
    }
    String named = store.address(domain.name()).substring(VmAddresses.LIBVIRT.length());
    // A VM whose domain is gone may still have its name.
    return resolver.isRegistered(named)
        ? store.address(domain.uuid()).substring(VmAddresses.LIBVIRT.length())
        : named;
  }

  private @Nullable String reasonToSkip(Mirrors.Domain domain, PolicyResolver.Resolved now)
      throws IOException {
    if (Objects.requireNonNull(now.membership()).isIndependent(now.policy())) {
      return HAS_OWN;
    }
    return coverage.obstacle(domain);
  }

  /// Records that this version of the rule has nothing to do for a domain.
  private void settle(PolicyResolver.Resolved now, HostRules.@Nullable Member member)
      throws IOException {
    if (!dryRun) {
      UUID vm =
          now.vm() != null
              ? context.internals().vmDirectory().id(now.vm()).orElse(null)
              : member == null ? null : member.vm();
      Objects.requireNonNull(now.membership()).finish(vm, now.policy(), true);
    }
  }

  private void end(PolicyResolver.Resolved now) throws IOException {
    Membership membership = Objects.requireNonNull(now.membership());
    String vm = now.vm();
    if (vm != null) {
      if (!dryRun) {
        membership.begin(null);
      }
      ended.add(ProtectionEnd.plan(vm, context).run(dryRun));
    }
    if (!dryRun && (vm == null || ended.getLast().ok())) {
      store.forget(membership.domain());
    }
  }
}
