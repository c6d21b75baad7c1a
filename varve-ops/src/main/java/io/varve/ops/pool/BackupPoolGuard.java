// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.pool;

import io.varve.engine.model.PoolKind;
import io.varve.engine.model.PoolView;
import io.varve.ops.OperationContext;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;

/// Warns if a default puts a new VM or disk into a pool that is used for backups. A request that
/// names the pool is not checked. It does not refuse, because released scripts rely on the default.
public record BackupPoolGuard(OperationContext context) {
  public void checkClone(String vm, boolean instant) {
    List<PoolView> all = context.internals().poolsWithoutSpace();
    CopyPlacement placement = new CopyPlacement(context, all);
    String pool =
        context.internals().poolsOfVm(vm).stream()
            .filter(placement::isBackupPool)
            .findFirst()
            .orElse(null);
    if (pool == null) {
      return;
    }
    String other =
        all.stream()
            .filter(each -> each.problem() == null && each.kind() == PoolKind.VIRTUAL)
            .filter(each -> !placement.isBackupPool(each.name()))
            .max(Comparator.comparing(PoolView::disks))
            .map(PoolView::name)
            .orElse(null);
    context.warn(
        "the clone of %s will run from pool %s, which is used for backups; to put it elsewhere, %s%s --full --pool %s"
            .formatted(
                vm,
                pool,
                other == null ? "create another pool with 'varve pool create NAME DIR', and " : "",
                instant ? "replace --instant by" : "add",
                other == null ? "NAME" : other));
  }

  /// The warning for a request that turns the mirrors of a VM into its disks, which it can do only
  /// in their pool. Empty unless that is a backup pool.
  public Optional<String> ofMirrors(String vm) {
    if (context.internals().vmDirectory().find(vm).isEmpty()
        || context.internals().mirrors().settings(vm).isEmpty()) {
      return Optional.empty();
    }
    return context.internals().poolsOfVm(vm).stream()
        .filter(new CopyPlacement(context)::isBackupPool)
        .findFirst()
        .map(pool ->
            "%s will run from pool %s, which is used for backups; move it afterwards: varve vm move %s --pool POOL"
                .formatted(vm, pool, vm));
  }

  /// Warns of a new disk, which no VM uses yet.
  public void checkDisk(String pool) {
    if (new CopyPlacement(context).isBackupPool(pool)) {
      context.warn(
          "pool %s is used for backups; a VM that gets the new disk would run from there"
              .formatted(pool));
    }
  }
}
