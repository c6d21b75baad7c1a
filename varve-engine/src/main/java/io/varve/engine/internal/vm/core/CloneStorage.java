// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.InvalidRequestException;
import io.varve.engine.ProblemCode;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.FreeNames;
import io.varve.engine.internal.store.tree.Policy;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.policy.Verb;
import io.varve.engine.text.Names;
import io.varve.engine.view.VmTemplates;
import java.io.IOException;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Where and how the disks of VM clones are stored.
///
/// @param target null for the pools of the originals
record CloneStorage(
    Context context, @Nullable PoolDirectory target, boolean full, boolean instant) {
  static CloneStorage of(Context context, boolean full, VmTemplates.Setup setup) {
    String pool = setup.pool();
    return new CloneStorage(
        context, pool == null ? null : new Resolver(context).pool(pool), full, setup.instant());
  }

  PoolDirectory poolFor(ResolvedDisk original) {
    return target == null ? original.poolDir() : target;
  }

  @Nullable UUID targetId() {
    return target == null ? null : target.row().id();
  }

  /// Refuses clones of a disk that its pool does not allow, or whose names are taken.
  void require(ResolvedDisk original, List<String> names) throws IOException {
    PoolDirectory pool = poolFor(original);
    if (!full && !pool.row().id().equals(original.poolDir().row().id())) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_REQUEST,
          "%s clone of disk '%s' is backed by its files, so it cannot be in pool '%s'"
              .formatted(instant ? "an instant" : "a fast", original.address(), pool.row().name()),
          instant ? "Use --full instead of --instant." : "Add --full.");
    }
    if (full || instant) {
      Policy.require(context, pool, Verb.FULL_CLONE);
    }
    if (!full) {
      Policy.require(context, pool, Verb.FAST_CLONE);
    }
    names.forEach(name -> Names.check("disk", name));
    if (target != null) {
      target.requirePresent();
      new FreeNames(context).requireForDisks(target, names);
    }
  }
}
