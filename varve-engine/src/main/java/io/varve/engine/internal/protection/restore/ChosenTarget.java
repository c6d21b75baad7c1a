// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import io.varve.engine.AlreadyExistsException;
import io.varve.engine.ProblemCode;
import io.varve.engine.internal.protection.restore.RestoreTarget.Attempt;
import io.varve.engine.internal.store.lifecycle.RestoreRow;
import io.varve.engine.internal.vm.mirror.Placeholder;
import io.varve.engine.recovery.Restores;
import io.varve.engine.recovery.Restores.Mode;
import io.varve.engine.recovery.Restores.Target;
import java.io.IOException;

/// The target of a restore. A domain without disks has nothing that could go into a pool, so it is
/// always restored in place, with its mirror.
///
/// @param spec the request as that target carries it out
record ChosenTarget(RestoreTarget target, Restores.Spec spec) {
  static ChosenTarget of(Attempt attempt) throws IOException {
    Restores.Spec spec = attempt.spec();
    RestoreRow earlier = attempt.earlier();
    boolean mayRedirect = spec.mode() != Mode.DISKS_ONLY && spec.target() != Target.ORIGINAL_IMAGES;
    if (earlier != null) {
      if (mayRedirect
          && attempt.inventory().stateOf(earlier.snapshot()).stream()
              .flatMap(state -> state.disks().stream())
              .anyMatch(disk -> Placeholder.is(disk.device()))) {
        return inPlace(attempt);
      }
      earlier.requireContinuedBy(spec.target());
    }
    RestoreTarget requested =
        switch (spec.target()) {
          case NEW_DISKS -> NewDisks.of(attempt);
          case EXISTING_DISKS -> ExistingDisks.replacing(attempt);
          case FAILBACK -> ExistingDisks.failingBack(attempt);
          case ORIGINAL_IMAGES -> OriginalImages.of(attempt);
        };
    return mayRedirect && requested.point().isDiskless()
        ? inPlace(attempt)
        : new ChosenTarget(requested, spec);
  }

  private static ChosenTarget inPlace(Attempt attempt) throws IOException {
    Restores.Spec requested = attempt.spec();
    if (!requested.name().equals(requested.vm())) {
      throw Placeholder.refusal(requested.vm(), "restored under another name");
    }
    Restores.Spec spec =
        requested.toBuilder()
            .target(Target.ORIGINAL_IMAGES)
            .mode(requested.mode() == Mode.LIVE ? Mode.START : requested.mode())
            .build();
    OriginalImages target =
        OriginalImages.of(
            new Attempt(
                attempt.dependencies(),
                spec,
                attempt.overlays(),
                attempt.reader(),
                attempt.inventory(),
                attempt.earlier(),
                attempt.archive()));
    if (requested.target() == Target.NEW_DISKS && attempt.earlier() == null && target.vmExists()) {
      throw new AlreadyExistsException(
          ProblemCode.VM_EXISTS,
          "VM '%s' already exists".formatted(spec.name()),
          "To restore its definition and firmware state over it, add --replace.");
    }
    return new ChosenTarget(target, spec);
  }
}
