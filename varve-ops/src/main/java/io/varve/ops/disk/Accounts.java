// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.disk;

import io.varve.api.disk.Account;
import io.varve.engine.DiskAddress;
import io.varve.engine.VarveException;
import io.varve.engine.model.SpaceAccount;
import io.varve.ops.OperationContext;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/// The space of disks and snapshots, by address. What cannot be read has no account, and causes a
/// warning.
public final class Accounts {
  private final OperationContext context;
  private final Map<String, SpaceAccount> byAddress = new HashMap<>();

  public Accounts(OperationContext context) {
    this.context = context;
  }

  /// Reads one account, including who shares its data.
  public static @Nullable Account of(OperationContext context, DiskAddress node) {
    Accounts one = new Accounts(context);
    one.add(node.toString(), () -> List.of(context.varve().space().show(node)));
    return one.byAddress.values().stream().findFirst().map(Accounts::result).orElse(null);
  }

  /// Adds a disk, its snapshots, and everything that shares layers with them.
  public void addFamily(DiskAddress disk) {
    if (!byAddress.containsKey(disk.toString())) {
      add(disk.toString(), () -> context.varve().space().family(disk));
    }
  }

  /// Adds the disks of a pool, without their snapshots.
  public void addDisks(String pool) {
    add("pool " + pool, () -> context.varve().space().disks(pool).nodes());
  }

  /// Adds the disks and the snapshots of a pool.
  public void addPool(String pool) {
    add("pool " + pool, () -> context.varve().space().pool(pool).nodes());
  }

  private void add(String subject, Supplier<List<SpaceAccount>> accounts) {
    try {
      accounts.get().forEach(account -> byAddress.put(account.address(), account));
    } catch (VarveException e) {
      context.warn("the space of %s is unknown: %s".formatted(subject, e.reason()));
    }
  }

  public @Nullable Account get(String address) {
    SpaceAccount account = byAddress.get(address);
    return account == null ? null : result(account);
  }

  private static Account result(SpaceAccount account) {
    return new Account(
        account.virtualBytes(),
        account.referencedBytes(),
        account.exclusiveBytes(),
        account.sharedBytes(),
        account.sharedWith(),
        account.indexBytes(),
        account.allocatedBytes(),
        account.freedIfDeleted());
  }
}
