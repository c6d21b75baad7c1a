// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.tree;

import io.varve.engine.VarveException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.store.lifecycle.ReplicaRow;
import io.varve.engine.internal.store.lifecycle.ReplicationRow;
import io.varve.engine.internal.store.lifecycle.SourceId;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/// Distinguishes disks from their replicas in other pools of this home, so that a short name in a
/// script keeps working once the disk is replicated.
final class Originals {
  private Originals() {}

  /// The disks in `named` that are not replicas of another one in it.
  static List<ResolvedDisk> of(Context context, List<ResolvedDisk> named) {
    Set<String> replicas = new HashSet<>();
    for (ResolvedDisk each : named) {
      for (ReplicationRow replication : replicationsOf(context, each)) {
        String to = replication.destination();
        replicas.add(to.contains("/") ? to : to + "/" + each.disk().name());
      }
    }
    return named.stream().filter(each -> !replicas.contains(each.address())).toList();
  }

  /// If a disk is the replica of one in this home that has been deleted or renamed since, the name
  /// of the original's pool. Otherwise null, as for every replica from another host.
  static @Nullable String formerPool(Context context, ResolvedDisk disk) {
    List<PoolRow> pools = context.read(CatalogTx::pools);
    if (pools.size() < 2) {
      return null;
    }
    SourceId source =
        context.read(tx -> ReplicaRow.of(tx, disk.disk())).map(ReplicaRow::source).orElse(null);
    for (PoolRow pool : pools) {
      if (source != null && source.pool().equals(pool.id())) {
        DiskRow original = context.read(tx -> tx.disk(source.disk())).orElse(null);
        boolean gone =
            original == null
                || isRenamed(context, new ResolvedDisk(new PoolDirectory(pool), original), disk);
        return gone ? pool.name() : null;
      }
    }
    return null;
  }

  /// True if the replica has the name that the original had, and not one that a user chose.
  private static boolean isRenamed(Context context, ResolvedDisk original, ResolvedDisk replica) {
    String name = replica.disk().name();
    return !original.disk().name().equals(name)
        && replicationsOf(context, original).stream()
            .anyMatch(row ->
                row.destination().equals(replica.poolDir().row().name())
                    && row.name().equals(name));
  }

  private static List<ReplicationRow> replicationsOf(Context context, ResolvedDisk disk) {
    try {
      return context.read(tx -> ReplicationRow.ofPool(tx, disk.disk().pool())).stream()
          .filter(row -> row.disk().equals(disk.disk().id()))
          .toList();
    } catch (VarveException _) {
      // The name stays ambiguous, and the caller is asked which disk is meant.
      return List.of();
    }
  }
}
