// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.health;

import io.varve.api.Permission;
import io.varve.api.protection.ProtectHost;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.system.FindingCode;
import io.varve.api.system.Fix;
import io.varve.engine.model.FailureCause.Step;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.ScheduleView;
import io.varve.ops.OperationContext;
import io.varve.ops.policy.HostRules;
import io.varve.ops.policy.Policy;
import io.varve.ops.policy.PolicyResolver;
import io.varve.ops.policy.RuleCoverage;
import io.varve.ops.policy.Setting;
import java.io.IOException;
import java.util.List;

/// The domains that a rule for all domains covers, and that lack its backups.
///
/// @param failures those of the last upkeep
record RuleChecks(
    OperationContext context, Inventory inventory, Findings found, List<UpkeepFailure> failures) {
  void run() throws IOException {
    if (!context.caller().has(Permission.ADMINISTER) || context.caller().isLimitedToPools()) {
      return;
    }
    for (ProtectHost rule : HostRules.all(context.home())) {
      PolicyResolver.All policies =
          new PolicyResolver.All(
              inventory.promises().schedules().stream().map(ScheduleView::schedule).toList(),
              List.of(),
              inventory.replicas());
      for (RuleCoverage.Gap gap : new RuleCoverage(context, rule).gaps(policies)) {
        if (!isReported(gap)) {
          report(rule, gap);
        }
      }
    }
  }

  /// A failure of the rule names the cause, and so does an incomplete restore.
  private boolean isReported(RuleCoverage.Gap gap) {
    return failures.stream()
            .anyMatch(each ->
                each.failure().cause().step() == Step.RULE
                    && List.of(gap.domain(), gap.name()).contains(each.failure().subject().name()))
        || inventory.differences().stream().anyMatch(each -> gap.name().equals(each.vm()));
  }

  private void report(ProtectHost rule, RuleCoverage.Gap gap) {
    Finding finding =
        found
            .add(
                FindingCode.RULE_NOT_MET,
                ScheduleSubject.vm(gap.name()),
                gap.problem(),
                fix(rule, gap))
            .asConsequence();
    if (gap.vm() != null) {
      finding.or(VmChecks.unprotect(gap.name()));
    }
  }

  private static Fix fix(ProtectHost rule, RuleCoverage.Gap gap) {
    Policy wanted = gap.wanted();
    if (gap.obstacle() != null) {
      return FixCommand.manual("The rule cannot protect it, because " + gap.obstacle());
    }
    if (wanted == null) {
      return FixCommand.of(ProtectionOperations.PROTECT_HOST, "vm protect")
          .word("--all")
          .option("libvirt", rule.libvirt())
          .to("Apply the rule now");
    }
    return FixCommand.of(ProtectionOperations.PROTECT, "vm protect")
        .operand("vm", gap.name())
        .option("keep", wanted.values(Setting.KEEP).stream().findFirst().orElse(null))
        .list("to", wanted.values(Setting.TO))
        .option("destKeep", wanted.values(Setting.DEST_KEEP).stream().findFirst().orElse(null))
        .to("Add that to its own settings");
  }
}
