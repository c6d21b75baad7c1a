// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.protection.ProtectionPart;
import io.varve.api.recovery.ScheduleVerification;
import io.varve.api.recovery.Verification;
import io.varve.api.recovery.VerifyVm;
import io.varve.engine.model.Cadence;
import io.varve.engine.recovery.Verifications;
import io.varve.ops.OperationContext;
import io.varve.ops.policy.Setting;
import io.varve.ops.recovery.VerificationHandlers;
import java.io.IOException;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Plans the boot tests of a VM.
///
/// @param inUpkeep only store the schedule, because the running upkeep runs the test
record BootTestSteps(
    OperationContext context, ProtectionPlan plan, PolicyChange change, boolean inUpkeep) {
  /// @param excluded the devices that the VM's snapshots lack on purpose
  void add(Verifications.@Nullable Schedule before, List<String> excluded) {
    Cadence cadence = change.after.get(Setting.TEST_BOOT).orElse(null);
    if (cadence == null) {
      if (before != null) {
        ProtectionEnd.endBootTests(plan, context);
      }
      return;
    }

    Verifications.Spec old = before == null ? null : before.spec();
    List<String> earlier = old == null || change.exclusions().replace() ? List.of() : old.exclude();
    List<String> exclude = Stream.concat(earlier.stream(), excluded.stream()).distinct().toList();
    String pattern = change.after.get(Setting.PATTERN);
    ScheduleVerification schedule =
        new ScheduleVerification(
            plan.vm(),
            null,
            cadence.toString(),
            pattern.isEmpty() ? null : pattern,
            old == null ? null : old.timeout().toSeconds() + "s",
            old == null ? null : old.libvirt(),
            exclude,
            null);
    if (change.touches(Setting.TEST_BOOT) || change.touches(Setting.PATTERN)) {
      plan.attempt(
          ProtectionPart.BOOT_TEST,
          "boot the newest snapshot now, and every " + cadence.words(),
          () -> {
            VerificationHandlers.schedule(schedule, context);
            return inUpkeep
                ? "a boot test every " + cadence.words()
                : "@%s booted; repeated every %s".formatted(boot(schedule), cadence.words());
          });
    } else if (old != null && !exclude.equals(old.exclude())) {
      String text =
          "boot "
              + (exclude.isEmpty() ? "with all disks" : "without " + String.join(", ", exclude));
      plan.attempt(
          ProtectionPart.BOOT_TEST,
          text,
          () -> {
            VerificationHandlers.schedule(schedule, context);
            return text;
          });
    }
  }

  /// Returns the name of the snapshot.
  private String boot(ScheduleVerification like) throws IOException {
    Verification test =
        VerificationHandlers.verify(
                new VerifyVm(
                    like.vm(),
                    null,
                    null,
                    like.pattern(),
                    like.timeout(),
                    like.libvirt(),
                    like.exclude(),
                    null),
                context)
            .verification();
    if (!test.passed()) {
      throw ProtectionPlan.failure(
          test.detail(),
          like.pattern() != null
              ? "Remove the cause, then repeat the command."
              : "If the guest has no agent, name a text of its serial console: varve vm protect %s --pattern 'login:'"
                  .formatted(like.vm()));
    }
    return test.snapshot();
  }
}
