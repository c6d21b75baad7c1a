// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import io.varve.api.copy.SendDisks;
import io.varve.api.copy.Transfer;
import io.varve.api.copy.Transfers;
import io.varve.api.protection.BackUpHost;
import io.varve.api.protection.HostBackup;
import io.varve.api.protection.HostRule;
import io.varve.api.protection.ListHostRules;
import io.varve.api.protection.ProtectHost;
import io.varve.api.protection.ProtectVm;
import io.varve.api.protection.ProtectionReport;
import io.varve.api.protection.ProtectionSetting;
import io.varve.api.protection.ProtectionStep;
import io.varve.api.protection.VmPolicy;
import io.varve.api.run.Run;
import io.varve.api.run.RunMessage;
import io.varve.api.run.RunVm;
import io.varve.api.vm.SnapshotVm;
import io.varve.api.vm.TakenVmSnapshot;
import io.varve.engine.CancelledException;
import io.varve.engine.VarveException;
import io.varve.engine.model.Consistency;
import io.varve.engine.model.EventSubject;
import io.varve.engine.model.FailureCause;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.UpkeepEvent;
import io.varve.engine.model.VmStatus;
import io.varve.engine.replica.Destination;
import io.varve.ops.ByteSize;
import io.varve.ops.CopyKind;
import io.varve.ops.Enums;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.RunLog;
import io.varve.ops.copy.Absences;
import io.varve.ops.copy.CopyHandlers;
import io.varve.ops.copy.TransferResults;
import io.varve.ops.health.CommandFailures;
import io.varve.ops.hook.Failure;
import io.varve.ops.hook.Notifier;
import io.varve.ops.peer.Destinations;
import io.varve.ops.policy.HostRules;
import io.varve.ops.policy.PolicyResolver;
import io.varve.ops.policy.RuleCoverage;
import io.varve.ops.vm.VmAddresses;
import io.varve.ops.vm.VmHandlers;
import java.io.IOException;
import java.time.ZoneId;
import java.time.format.DateTimeFormatter;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Backs up each VM of the rules for all domains, whether or not it is due. A VM or a destination
/// that fails does not stop the others.
final class ExtraBackup {
  private static final DateTimeFormatter NAME =
      DateTimeFormatter.ofPattern("'manual-'yyyy-MM-dd-HHmmss");

  /// Of the snapshot of a VM that has no connected destination.
  private static final String EXPIRY = "7d";

  private final OperationContext context;
  private final RunLog run;
  private final Absences absences;

  private ExtraBackup(OperationContext context) {
    this.context = context;
    this.run = context.run();
    this.absences = Absences.read(context);
  }

  private interface Step {
    void run() throws IOException;
  }

  static HostBackup run(BackUpHost request, OperationContext context) throws IOException {
    context.cluster().ifPresent(cluster -> cluster.view().requireQuorum());
    List<HostRule> rules = HostRuleRun.list(new ListHostRules(request.libvirt()), context);
    for (HostRule rule : rules) {
      if (rule.problem() != null) {
        throw ProtectionPlan.failure(
            "the domains cannot be listed: " + rule.problem(),
            "Start libvirt, and repeat the command.");
      }
    }
    if (rules.stream().allMatch(rule -> rule.covered().isEmpty() && rule.pending().isEmpty())) {
      throw ProtectionPlan.failure(
          "no rule for all domains covers a VM",
          rules.isEmpty()
              ? "Set one up: varve vm protect --all --direct --keep 7d --to repo::NAME"
              : "See why: varve vm protect --all --show");
    }
    return new ExtraBackup(context).run(rules);
  }

  private HostBackup run(List<HostRule> rules) throws IOException {
    for (HostRule rule : rules) {
      Stream.concat(rule.covered().stream().map(VmPolicy::vm), rule.pending().stream())
          .forEach(vm -> run.expect(EventSubject.vm(vm)));
      rule.skipped().forEach(each -> context.warn("not backed up: " + each));
    }
    for (HostRule rule : rules) {
      rule.covered().forEach(policy -> attempt(policy.vm(), null, () -> backUp(policy)));
      rule.pending().forEach(domain -> attempt(domain, null, () -> protect(rule, domain)));
    }
    for (HostRule rule : rules) {
      failLacking(new HostRules(context.home(), rule.libvirt()).rule().orElseThrow());
    }
    Run result = run.soFar().orElseThrow();
    // The tab or the terminal may be gone.
    Notifier.send(
            context, failures(result, FailureCause.of(FailureCause.Step.SNAPSHOT).at(result.id())))
        .forEach(context::warn);
    CommandFailures.record(
        context,
        CommandFailures.BACKUP,
        result.vms().stream().map(RunVm::name).toList(),
        failures(result, CommandFailures.BACKUP));
    return new HostBackup(
        result.vms().stream().allMatch(vm -> vm.state().hasSucceeded()), result.id(), result.vms());
  }

  /// The first error of each VM.
  private static List<Failure> failures(Run result, FailureCause cause) {
    return result.vms().stream()
        .flatMap(vm ->
            vm.messages().stream()
                .filter(each -> each.level() == RunMessage.Level.ERROR)
                .limit(1)
                .map(each ->
                    new Failure(
                        EventSubject.vm(vm.name()),
                        cause,
                        each.text(),
                        Objects.toString(each.cure(), ""))))
        .toList();
  }

  /// Fails the VMs that the rule covers, and that are not backed up as it demands.
  private void failLacking(ProtectHost rule) throws IOException {
    Set<String> failed =
        run.soFar().orElseThrow().vms().stream()
            .filter(vm -> !vm.state().hasSucceeded())
            .map(RunVm::name)
            .collect(Collectors.toSet());
    for (RuleCoverage.Gap gap :
        new RuleCoverage(context, rule).gaps(new PolicyResolver(context).all())) {
      if (!failed.contains(gap.name())) {
        run.failed(
            EventSubject.vm(gap.name()), null, gap.problem(), "For the fix, run: varve status");
      }
    }
  }

  private void attempt(String vm, @Nullable String to, Step step) {
    try (RunLog.Work _ = run.work(EventSubject.vm(vm))) {
      step.run();
    } catch (CancelledException e) {
      throw e;
    } catch (IOException | VarveException | ApiException e) {
      Problem problem = Problems.of(e);
      run.failed(
          EventSubject.vm(vm),
          to,
          to == null
              ? problem.detail()
              : "not %s to %s: %s".formatted(CopyKind.at(to).participle(), to, problem.detail()),
          problem.cure());
    }
  }

  private void protect(HostRule rule, String domain) throws IOException {
    String address =
        new HostRules(context.home(), rule.libvirt())
            .address(domain)
            .substring(VmAddresses.LIBVIRT.length());
    ProtectionReport report = PolicyChange.protect(ProtectVm.of(address).build(), context);
    for (ProtectionStep step : report.steps()) {
      if (step.problem() != null) {
        run.failed(EventSubject.vm(report.vm()), null, step.problem(), step.cure());
      }
    }
    // A VM that has had its protection before may have no snapshot due.
    if (run.soFar().orElseThrow().vms().stream().noneMatch(vm -> vm.name().equals(report.vm()))) {
      backUp(new PolicyResolver(context).show(report.vm()));
    }
  }

  private static List<String> values(VmPolicy policy, ProtectionSetting setting) {
    return policy.settings().stream()
        .filter(each -> each.setting() == setting)
        .flatMap(each -> each.values().stream())
        .toList();
  }

  private void backUp(VmPolicy policy) throws IOException {
    String vm = policy.vm();
    List<String> connected = new ArrayList<>();
    for (String to : context.internals().vmDirectory().destinations(vm)) {
      if (absences
          .at(Destinations.parse(to))
          .filter(each -> each.drive() != null && !each.isConnected())
          .isPresent()) {
        run.note(EventSubject.vm(vm), "skipped %s, which is away".formatted(to));
      } else {
        connected.add(to);
      }
    }
    connected.forEach(to -> attempt(vm, to, () -> send(vm, to)));
    if (!connected.isEmpty()) {
      return;
    }
    List<Destination> all =
        context.internals().vmDirectory().destinations(vm).stream()
            .map(Destinations::parse)
            .toList();
    boolean quiesce = !values(policy, ProtectionSetting.QUIESCE).isEmpty();
    context.storage(vm).backUpWithout(all, () -> snapshot(vm, quiesce));
  }

  /// A transfer takes a snapshot if the VM has changed, and reports to the run.
  private void send(String vm, String to) throws IOException {
    EventSubject subject = EventSubject.vm(vm);
    Transfers result =
        CopyHandlers.send(
            new SendDisks(ScheduleSubject.vm(vm).argument(), to, false, false, null, false, false),
            context);
    result.warnings().forEach(context::warn);
    for (Transfer each : result.copies()) {
      if (each.problem() != null || !each.upToDate()) {
        run.failed(
            subject,
            to,
            Objects.requireNonNullElse(
                each.problem(),
                "%s lacks its present state: %s".formatted(to, String.join("; ", each.warnings()))),
            null);
      } else if (each.sent().isEmpty()) {
        run.event(
            new UpkeepEvent(
                UpkeepEvent.Kind.UNCHANGED,
                subject,
                List.of(),
                TransferResults.describe(each, ByteSize::human),
                "",
                0,
                List.of()));
      } else {
        run.taken(subject, each.sent().getLast(), null);
      }
    }
  }

  private void snapshot(String vm, boolean wantsQuiesce) throws IOException {
    boolean quiesce =
        wantsQuiesce
            && context.varve().vms().show(vm).status() == VmStatus.RUNNING
            && context.internals().directVms().hasAgent(vm);
    TakenVmSnapshot taken =
        VmHandlers.snapshot(
            new SnapshotVm(
                vm,
                NAME.format(context.clock().instant().atZone(ZoneId.systemDefault())),
                quiesce,
                null,
                false,
                EXPIRY,
                null,
                false,
                null,
                false,
                null),
            // A disk outside the pools must not keep the others from being backed up.
            null,
            context);
    run.taken(EventSubject.vm(vm), taken.name(), Enums.convert(taken.reached(), Consistency.class));
    taken.troubles().forEach(text -> run.note(EventSubject.vm(vm), text));
    taken
        .notInPool()
        .forEach(device ->
            context.warn(
                "the snapshot of VM '%s' lacks %s, which is in no pool".formatted(vm, device)));
  }
}
