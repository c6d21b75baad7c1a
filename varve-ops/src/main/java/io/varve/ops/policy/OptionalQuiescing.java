// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.policy;

import io.varve.engine.VarveException;
import io.varve.engine.model.FailureCause;
import io.varve.engine.model.UpkeepEvent;
import io.varve.engine.view.DirectVms;
import io.varve.ops.OperationContext;
import java.io.IOException;
import java.util.List;
import java.util.function.Consumer;

/// A rule with direct backups quiesces only the guests that have an agent. That includes its VMs
/// with disks in a pool, whose schedules try to quiesce every guest.

public final class OptionalQuiescing {
  private static final FailureCause NOT_QUIESCED =
      FailureCause.of(FailureCause.Step.SNAPSHOT, "not-quiesced");

  private OptionalQuiescing() {}

  /// Passes on the events of schedules, with a note in place of the failure of such a VM.
  public static Consumer<UpkeepEvent> excusing(
      OperationContext context, Consumer<UpkeepEvent> events) {
    return event ->
        events.accept(
            NOT_QUIESCED.equals(event.cause())
                    && event.subject().isVm()
                    && isExcused(context, event.subject().name())
                ? new UpkeepEvent(
                    UpkeepEvent.Kind.NOTE,
                    event.subject(),
                    event.snapshots(),
                    DirectVms.NO_AGENT,
                    "",
                    0,
                    List.of(),
                    event.schedules(),
                    event.pools())
                : event);
  }

  private static boolean isExcused(OperationContext context, String vm) {
    try {
      Membership membership = new PolicyResolver(context).of(vm, false).membership();
      return membership != null
          && Boolean.TRUE.equals(membership.rule().direct())
          && !membership.own().contains(Setting.QUIESCE)
          && !context.internals().directVms().hasAgent(vm);
    } catch (IOException | VarveException e) {
      context.warn(
          "cannot tell whether VM '%s' has a guest agent: %s".formatted(vm, e.getMessage()));
      return false;
    }
  }
}
