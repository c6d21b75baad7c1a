// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.ApiException;
import io.varve.api.Permission;
import io.varve.api.Problem;
import io.varve.api.protection.HostProtection;
import io.varve.api.protection.ProtectHost;
import io.varve.api.protection.ProtectVm;
import io.varve.api.protection.ProtectionPart;
import io.varve.api.protection.ProtectionReport;
import io.varve.api.protection.ProtectionStep;
import io.varve.api.protection.UnprotectHost;
import io.varve.api.schedule.SetSchedule;
import io.varve.engine.CancelledException;
import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import io.varve.engine.model.Cadence;
import io.varve.engine.model.FailureCause;
import io.varve.engine.model.PoolKind;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.UpkeepEvent;
import io.varve.engine.view.EngineViews;
import io.varve.engine.view.Mirrors;
import io.varve.engine.view.VmDirectory;
import io.varve.engine.vm.VmRollbacks;
import io.varve.ops.Enums;
import io.varve.ops.Glob;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.machine.VmResults;
import io.varve.ops.relocate.RelocateHandlers;
import io.varve.ops.schedule.ScheduleHandlers;
import io.varve.ops.vm.VmAddresses;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Applies the rule of `vm protect --all` to each domain, as a `vm protect` of its own. A VM whose
/// protection differs from what the rule has left has its own settings, and is skipped from then
/// on.
public final class HostRuleRun {
  private static final String UNPROTECTED = "none";
  private static final String OWN = "own";
  private static final String HAS_OWN = ": has its own settings";

  private final OperationContext context;
  private final Mirrors mirrors;
  private final HostRules store;
  private final ProtectHost rule;
  private final boolean dryRun;
  private final boolean inUpkeep;
  private final List<ProtectionReport> covered = new ArrayList<>();
  private final List<ProtectionReport> ended = new ArrayList<>();
  private final List<String> skipped = new ArrayList<>();

  private HostRuleRun(
      OperationContext context, ProtectHost rule, boolean dryRun, boolean inUpkeep) {
    this.context = context;
    this.mirrors = EngineViews.of(context.varve()).mirrors();
    this.store = new HostRules(context.home(), rule.libvirt());
    this.rule = rule;
    this.dryRun = dryRun;
    this.inUpkeep = inUpkeep;
  }

  static HostProtection protect(ProtectHost request, OperationContext context) throws IOException {
    HostRules store = new HostRules(context.home(), request.libvirt());
    ProtectHost rule = merge(request, store.rule().orElse(request), store.libvirt(), context);
    ProtectionPlan shared = check(rule, context);
    HostRuleRun run = new HostRuleRun(context, rule, request.dryRun(), false);
    Map<String, String> domains = run.domains();
    if (!request.dryRun()) {
      store.store(rule);
      shared.run(false).steps().stream()
          .filter(step -> step.problem() != null)
          .forEach(step -> context.warn(step.problem() + ". " + step.cure()));
    }
    return run.apply(domains, rule.except());
  }

  static HostProtection unprotect(UnprotectHost request, OperationContext context)
      throws IOException {
    context.cluster().ifPresent(cluster -> cluster.view().requireQuorum());
    HostRules store = new HostRules(context.home(), request.libvirt());
    ProtectHost rule =
        store
            .rule()
            .orElseThrow(() ->
                ProtectionPlan.failure(
                    "there is no rule for the domains of " + store.libvirt(),
                    "Name its connection with `libvirt`."));
    HostRuleRun run = new HostRuleRun(context, rule, request.dryRun(), false);
    HostProtection result = run.apply(run.domains(), List.of("*"));
    if (result.done() && result.ok()) {
      store.delete();
    }
    return new HostProtection(
        result.libvirt(),
        result.done(),
        result.ok(),
        List.of(),
        result.ended(),
        result.skipped().stream().filter(each -> each.endsWith(HAS_OWN)).toList());
  }

  /// Applies the stored rules to the domains that they have not handled yet.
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
        result.ended().forEach(vm -> events.accept(event(vm, "no longer protected")));
      } catch (RefusedException e) {
        events.accept(
            UpkeepEvent.failed(
                "domains",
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
            "domain " + vm.vm(),
            FailureCause.of(FailureCause.Step.RULE, Enums.word(step.part())),
            "the rule for all domains failed: " + step.problem(),
            Objects.requireNonNullElse(step.cure(), ""));
      }
    }
    return new UpkeepEvent(
        UpkeepEvent.Kind.NOTE,
        "VM " + vm.vm(),
        List.of(),
        outcome + " by the rule for all domains",
        "",
        0,
        List.of());
  }

  private static ProtectHost merge(
      ProtectHost given, ProtectHost stored, String libvirt, OperationContext context) {
    List<String> except = given.except().isEmpty() ? stored.except() : given.except();
    return new ProtectHost(
        libvirt,
        except.equals(ReplicaSteps.NONE) ? List.of() : except,
        either(given.keep(), stored.keep()),
        given.to().isEmpty() ? stored.to() : given.to(),
        given.to().equals(ReplicaSteps.NONE)
            ? given.destKeep()
            : either(given.destKeep(), stored.destKeep()),
        either(given.testBoot(), stored.testBoot()),
        either(given.pattern(), stored.pattern()),
        RelocateHandlers.poolOrOnly(either(given.pool(), stored.pool()), context),
        either(given.at(), stored.at()),
        either(given.quiesce(), stored.quiesce()),
        either(given.bitmaps(), stored.bitmaps()),
        given.plainMirror() || stored.plainMirror(),
        false);
  }

  private static <T> @Nullable T either(@Nullable T given, @Nullable T stored) {
    return given == null ? stored : given;
  }

  /// Refuses a rule that would fail for every domain. Returns the steps that it needs even without
  /// any.
  private static ProtectionPlan check(ProtectHost rule, OperationContext context)
      throws IOException {
    if (context.cluster().isPresent()) {
      throw ProtectionPlan.failure(
          "a host of a cluster cannot have a rule for all domains", "Protect each VM by its name.");
    }
    String pool = Objects.requireNonNull(rule.pool());
    if (context.varve().pools().show(pool).kind() != PoolKind.VIRTUAL) {
      throw ApiException.usage(
          "`pool` must be on virtual storage", "create one: varve pool create NAME DIR");
    }
    if (rule.keep() == null
        || ScheduleHandlers.merged(
                new SetSchedule(pool, rule.keep(), null, null, null, rule.quiesce(), rule.at()),
                ScheduleSubject.pool(pool),
                null)
            .keep()
            .isNone()) {
      throw ApiException.usage(
          "`keep` must say which snapshots to keep",
          "write: `keep` 7d for a week of daily snapshots");
    }
    if (rule.destKeep() != null
        && HistorySteps.parse(rule.destKeep()) != null
        && ReplicaSteps.wanted(rule.to(), List.of()).isEmpty()) {
      throw ApiException.usage(
          "`destKeep` needs a destination", "add: `to` POOL, HOST:POOL or repo::NAME");
    }
    if (rule.testBoot() != null && !rule.testBoot().equals("never")) {
      ProtectionPlanner.parse("testBoot", Cadence::parse, rule.testBoot());
    }
    if (rule.pattern() != null) {
      if (rule.testBoot() == null) {
        throw ApiException.usage("`pattern` needs `testBoot`", "write: `testBoot` 1w");
      }
      ProtectionPlanner.parse("pattern", Pattern::compile, rule.pattern());
    }
    new ReplicaSteps(context, new ProtectionPlan(""), List.of(pool), Integer.MAX_VALUE)
        .add(rule.to(), List.of());
    ProtectionPlan plan = new ProtectionPlan("");
    ProtectionPlanner.timer(plan, context);
    return plan;
  }

  private Map<String, String> domains() {
    if (!store.libvirt().matches("[^#]+://[^#]*")) {
      throw ApiException.usage("`libvirt` must be a URI", "write: `libvirt` qemu:///system");
    }
    return mirrors.domains(
        VmAddresses.LIBVIRT
            + (store.libvirt().equals("qemu:///system") ? "" : store.libvirt() + "#")
            + "*");
  }

  /// @param domains their addresses, by UUID
  private HostProtection apply(Map<String, String> domains, List<String> except)
      throws IOException {
    for (Map.Entry<String, String> each :
        domains.entrySet().stream().sorted(Map.Entry.comparingByValue()).toList()) {
      String address = each.getValue();
      String name =
          address.substring(
              address.contains("://") ? address.indexOf('#') + 1 : VmAddresses.LIBVIRT.length());
      boolean excepted =
          except.stream().anyMatch(pattern -> Glob.of(pattern).matcher(name).matches());
      try {
        HostRules.Member member = store.member(each.getKey()).orElse(null);
        if (excepted && member == null) {
          skipped.add(name + ": excepted");
        } else if (!inUpkeep || member == null || !HostRules.version(rule).equals(member.rule())) {
          Mirrors.Domain domain =
              mirrors
                  .domain(address)
                  .filter(found -> found.uuid().equals(each.getKey()))
                  .orElse(null);
          if (domain != null) {
            apply(domain, member, excepted);
          }
        }
      } catch (CancelledException e) {
        throw e;
      } catch (VarveException | ApiException e) {
        Problem problem = Problems.of(e);
        String cure =
            Objects.requireNonNullElse(problem.cure(), "")
                + (excepted ? "" : " To leave the domain out, add it to the rule's --except.");
        (excepted ? ended : covered)
            .add(
                new ProtectionReport(
                    name,
                    !dryRun,
                    false,
                    List.of(
                        new ProtectionStep(
                            ProtectionPart.DISKS,
                            "apply the rule",
                            problem.detail(),
                            cure.strip())),
                    List.of(),
                    List.of()));
      }
    }
    return new HostProtection(
        store.libvirt(),
        !dryRun,
        Stream.concat(covered.stream(), ended.stream()).allMatch(ProtectionReport::ok),
        covered,
        ended,
        skipped);
  }

  private void apply(Mirrors.Domain domain, HostRules.@Nullable Member member, boolean excepted)
      throws IOException {
    String settings = settings(domain.vm());
    String expected =
        member == null ? UNPROTECTED : Objects.requireNonNullElse(member.settings(), settings);
    String obstacle = obstacle(domain);
    if (!settings.equals(expected)) {
      skipped.add(domain.name() + HAS_OWN);
      record(domain, HostRules.version(rule), OWN);
    } else if (excepted) {
      end(domain);
    } else if (obstacle != null) {
      skipped.add(domain.name() + ": " + obstacle);
    } else {
      cover(domain, settings.equals(UNPROTECTED));
    }
  }

  private @Nullable String obstacle(Mirrors.Domain domain) {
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
            && mirrors.settings(vm).isEmpty()
            && !VmResults.disksInPools(VmRollbacks.of(context.varve()).inspect(vm)).isEmpty();
    if (owned == domain.inPools()) {
      return null;
    }
    return "its disks need a decision; see varve vm protect --help";
  }

  private void cover(Mirrors.Domain domain, boolean isNew) throws IOException {
    boolean leave = !domain.inPools();
    String vm = domain.vm();
    boolean needsPool = leave && (vm == null || mirrors.settings(vm).isEmpty());
    // By its UUID, because a VM whose domain is gone may still have its name.
    String address =
        domain
                .address()
                .substring(
                    VmAddresses.LIBVIRT.length(),
                    domain.address().length() - domain.name().length())
            + domain.uuid();
    ProtectVm request =
        new ProtectVm(
            vm == null ? address : vm,
            rule.keep(),
            rule.to(),
            rule.testBoot(),
            rule.pattern(),
            needsPool ? rule.pool() : null,
            List.of(),
            dryRun,
            rule.destKeep(),
            null,
            leave,
            rule.at(),
            rule.quiesce(),
            leave ? rule.bitmaps() : null,
            leave && rule.plainMirror());
    ProtectionPlan plan = new ProtectionPlanner(request, context, inUpkeep && isNew).plan();
    record(domain, null, null);
    ProtectionReport report = plan.run(dryRun);
    covered.add(report);
    if (!dryRun) {
      // Upkeep repeats a failed snapshot, transfer or boot test by itself.
      List<String> to = VmDirectory.of(context.varve()).destinations(plan.vm());
      boolean stored =
          Set.copyOf(to).equals(Set.copyOf(ReplicaSteps.wanted(rule.to(), to)))
              && report.steps().stream()
                  .noneMatch(
                      step -> step.part() == ProtectionPart.RETENTION && step.problem() != null);
      record(domain, stored ? HostRules.version(rule) : null, settings(plan.vm()));
    }
  }

  private void end(Mirrors.Domain domain) throws IOException {
    String vm = domain.vm();
    if (vm != null) {
      record(domain, null, null);
      ended.add(ProtectionEnd.plan(vm, context).run(dryRun));
    }
    if (!dryRun && (vm == null || ended.getLast().ok())) {
      store.forget(domain.uuid());
    }
  }

  private void record(Mirrors.Domain domain, @Nullable String version, @Nullable String settings)
      throws IOException {
    if (!dryRun) {
      store.record(domain.uuid(), new HostRules.Member(version, settings));
    }
  }

  /// Describes the settings of a VM that a rule could overwrite. The text is stored.
  private String settings(@Nullable String vm) {
    if (vm == null) {
      return UNPROTECTED;
    }
    CurrentProtection current = CurrentProtection.of(context.varve(), vm);
    List<String> parts = new ArrayList<>(new TreeSet<>(current.to()));
    List<String> disks =
        VmDirectory.of(context.varve()).list().stream()
            .filter(each -> each.name().equals(vm))
            .flatMap(each -> each.disks().stream())
            .toList();
    Stream.concat(
            Stream.ofNullable(current.schedule()),
            CurrentProtection.ofDisks(context.varve(), disks).stream())
        .forEach(each ->
            parts.add(
                "keep=%s every=%s at=%s quiesce=%s dest-keep=%s"
                    .formatted(
                        each.keep(),
                        each.every(),
                        each.at(),
                        each.quiesce(),
                        each.history().destKeep())));
    Optional.ofNullable(current.bootTest())
        .ifPresent(test ->
            parts.add("test-boot=%s pattern=%s".formatted(test.every(), test.spec().pattern())));
    if (mirrors.settings(vm).filter(Mirrors.Settings::bitmaps).isPresent()) {
      parts.add("bitmaps");
    }
    return parts.isEmpty() ? UNPROTECTED : String.join(" ", parts);
  }
}
