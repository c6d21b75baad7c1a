// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.recovery;

import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.model.PoolKind;
import io.varve.engine.model.PoolView;
import io.varve.engine.recovery.Restores;
import io.varve.engine.recovery.Verifications;
import io.varve.engine.replica.Destination;
import io.varve.ops.OperationContext;
import io.varve.ops.copy.LocalDrive;
import io.varve.ops.pool.CopyPlacement;
import io.varve.ops.repository.SelectedBackup;
import java.io.IOException;
import java.util.Comparator;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/// Gives boot tests access to the repositories of a request's home.
public record BackupVerification(OperationContext context) implements Verifications.Backups {
  @Override
  public String select(Verifications.Spec spec, @Nullable String snapshot) throws IOException {
    String repository = Objects.requireNonNull(spec.repository());
    return SelectedBackup.selectForTest(context, repository, spec.vm(), snapshot).toString();
  }

  @Override
  public Restores.Transport transport(Restores.Spec restore) {
    return RestoreHandlers.transport(context, restore);
  }

  @Override
  public Verifications.Spec resolve(Verifications.Spec spec) {
    if (spec.repository() != null
        || spec.pool() != null
        || context.internals().mirrors().placement(spec.vm()).hasLocalStates()) {
      return spec;
    }
    Destination from =
        context.internals().vmDirectory().destinations(spec.vm()).stream()
            .flatMap(to -> Destination.repositoryIn(to).stream())
            .filter(to -> LocalDrive.absent(context, to).isEmpty())
            .findFirst()
            .orElseThrow(() ->
                new NotFoundException(
                    ProblemCode.SNAPSHOT_NOT_FOUND,
                    "VM '%s' is backed up directly, and none of its repositories is connected"
                        .formatted(spec.vm()),
                    "Connect one, or name a backup: varve vm verify repo::NAME/%s --pool POOL"
                        .formatted(spec.vm())));
    Restores.Place place = context.internals().restores().placeOf(spec.vm());
    return new Verifications.Spec(
        scratchPool(spec.vm(), from),
        spec.vm(),
        spec.pattern(),
        spec.timeout(),
        spec.libvirt() == null ? place.libvirt() : spec.libvirt(),
        spec.exclude(),
        from.name());
  }

  /// The pool for VM disks that has the most free space. That of the records may be on the system
  /// drive.
  private String scratchPool(String vm, Destination from) {
    CopyPlacement placement = new CopyPlacement(context);
    return context.internals().poolsWithoutSpace().stream()
        .filter(pool ->
            pool.problem() == null
                && pool.kind() == PoolKind.VIRTUAL
                && !placement.isBackupPool(pool.name()))
        .max(Comparator.comparingLong(pool -> pool.path().toFile().getUsableSpace()))
        .map(PoolView::name)
        .orElseThrow(() ->
            new NotFoundException(
                ProblemCode.POOL_NOT_FOUND,
                "a boot test of VM '%s' restores its backup from %s, and there is no pool for that"
                    .formatted(vm, from),
                "Create one with space for its disks: varve pool create main DIR"));
  }
}
