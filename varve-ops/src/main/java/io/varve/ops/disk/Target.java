// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.disk;

import io.varve.api.ApiException;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.DiskView;
import io.varve.ops.Addresses;
import io.varve.ops.OperationContext;
import io.varve.ops.pool.BackupPoolGuard;
import io.varve.ops.pool.RecordsPool;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// The pool and the name of a new disk. If there is only one pool, a request need not name it.
public record Target(String pool, String name) {
  private static Target choose(OperationContext context, @Nullable String pool, String name) {
    DiskAddress address = Addresses.disk(pool, name);
    if (pool != null) {
      RecordsPool.requireOther(pool, context);
      return new Target(pool, address.disk());
    }
    List<String> pools = RecordsPool.others(context);
    if (pools.size() == 1) {
      return new Target(pools.getFirst(), name);
    }
    if (pools.isEmpty()) {
      throw ApiException.usage(
          "there is no pool for '%s'".formatted(name),
          "create one first: varve pool create main DIR");
    }
    throw ApiException.usage(
        "'%s' does not specify a pool, and there are several: %s"
            .formatted(name, String.join(", ", pools)),
        "use POOL/NAME, such as %s/%s".formatted(pools.getFirst(), name));
  }

  /// @throws ApiException if `pool` is null and there is not exactly one pool
  public static Target of(OperationContext context, @Nullable String pool, String name) {
    Target target = choose(context, pool, name);
    context.concerns(target.pool());
    if (pool == null) {
      new BackupPoolGuard(context).checkDisk(target.pool());
    }
    return target;
  }

  /// Like [#of], for a disk that receives changes. Prefers the only existing disk of that name.
  public static Target orExisting(OperationContext context, @Nullable String pool, String name) {
    List<String> pools =
        pool != null
            ? List.of()
            : context.varve().disks().list(null).stream()
                .filter(disk -> disk.name().equals(name))
                .map(DiskView::pool)
                .toList();
    Target target = choose(context, pools.size() == 1 ? pools.getFirst() : pool, name);
    context.concerns(target.pool());
    return target;
  }

  public DiskAddress address() {
    return DiskAddress.disk(pool, name);
  }
}
