// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.pool;

import io.varve.api.ApiException;
import io.varve.api.Permission;
import io.varve.engine.model.PoolKind;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.PoolView;
import io.varve.engine.view.Mirrors;
import io.varve.ops.OperationContext;
import io.varve.ops.auth.Authorization;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// The pool that direct backups create in the home if there is none for their records. Users do not
/// see it.
public final class RecordsPool {

  public static final String NAME = "records";

  private RecordsPool() {}

  private static Path folder(OperationContext context) {
    return context.home().resolve(NAME);
  }

  public static boolean contains(String address) {
    return address.startsWith(NAME + "/");
  }

  /// An address for people. Commands accept the name of a disk without its pool.
  public static String display(String address) {
    return contains(address) ? address.substring(NAME.length() + 1) : address;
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

  /// The names of the pools that can have disks.
  public static List<String> others(OperationContext context) {
    List<String> names = new ArrayList<>(context.internals().poolNames());
    names.removeIf(name -> isHidden(name, context));
    return names;
  }

  /// True for this pool, unless an earlier release has put a disk into it, or it needs attention.
  public static boolean isHidden(String pool, OperationContext context) {
    if (!pool.equals(NAME)
        || context.internals().poolsWithoutSpace().stream()
            .noneMatch(each -> is(each, context) && each.problem() == null)) {
      return false;
    }
    Mirrors.Contents contents = context.internals().mirrors().contents(pool);
    return contents.direct().size() == contents.disks();
  }

  /// It is on the system drive, and is lost with the home.
  public static void requireOther(String pool, OperationContext context) {
    if (isHidden(pool, context)) {
      List<String> others = others(context);
      throw ApiException.usage(
          "'%s' is reserved for direct backups, and cannot have disks".formatted(pool),
          others.isEmpty()
              ? "create a pool: varve pool create main DIR"
              : "name one of: " + String.join(", ", others));
    }
  }

  static boolean is(PoolView pool, OperationContext context) {
    return pool.name().equals(NAME)
        && pool.path().equals(folder(context).toAbsolutePath().normalize());
  }
}
