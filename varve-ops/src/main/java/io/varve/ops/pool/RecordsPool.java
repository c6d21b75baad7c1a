// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.pool;

import io.varve.api.Permission;
import io.varve.engine.model.PoolKind;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.PoolView;
import io.varve.ops.OperationContext;
import io.varve.ops.auth.Authorization;
import java.nio.file.Path;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// The pool that direct backups create in the home if there is none for their records.
public final class RecordsPool {

  private static final String NAME = "records";

  private RecordsPool() {}

  public static Path folder(OperationContext context) {
    return context.home().resolve(NAME);
  }

  /// The pool for new records. It may not exist yet.
  public static String choose(@Nullable String requested, OperationContext context) {
    List<String> pools =
        context.internals().poolsWithoutSpace().stream()
            .filter(each -> each.kind() == PoolKind.VIRTUAL)
            .map(PoolView::name)
            .toList();
    // Of several pools, any may be on a drive that comes and goes.
    String pool = requested != null ? requested : pools.size() == 1 ? pools.getFirst() : NAME;
    if (!pools.contains(pool) && !pool.equals(NAME)) {
      // Throws for an unknown name.
      context.varve().pools().show(pool);
    }
    context.concerns(pool);
    return pool;
  }

  public static boolean isMissing(String pool, OperationContext context) {
    return pool.equals(NAME) && !context.internals().poolNames().contains(NAME);
  }

  public static void createIfMissing(String pool, OperationContext context) {
    if (isMissing(pool, context)) {
      Authorization.require(context.caller(), Permission.ADMINISTER, "a new pool");
      context.varve().pools().create(PoolSpec.virtual(NAME, folder(context)));
    }
  }

  /// The system drive is no place for the disks of a VM, unless the user says so.
  public static boolean is(PoolView pool, OperationContext context) {
    return pool.name().equals(NAME)
        && pool.path().equals(folder(context).toAbsolutePath().normalize());
  }
}
