// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.sharing;

import io.varve.api.Problem;
import io.varve.engine.Copies;
import io.varve.engine.shared.SharedPools;
import io.varve.ops.Addresses;
import io.varve.ops.OperationContext;
import io.varve.ops.Sha256;
import io.varve.ops.cluster.Cluster;
import io.varve.ops.cluster.ClusterStore;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;

/// What upkeep asks of the cluster. Schedules and jobs need nothing from it but a quorum, because
/// locks in the pool already let them run only once.
public final class SharedUpkeep {

  private SharedUpkeep() {}

  /// The shared pools that upkeep must leave alone, and why.
  public record Blocked(Set<String> pools, Problem reason) {}

  /// Empty if there is a quorum, or if no pool needs one.
  public static Optional<Blocked> blocked(OperationContext context) {
    Cluster cluster = context.cluster().orElse(null);
    Set<String> shared = cluster == null ? Set.of() : sharedPools(context);
    return cluster == null || shared.isEmpty()
        ? Optional.empty()
        : Optional.ofNullable(cluster.view().noQuorum()).map(why -> new Blocked(shared, why));
  }

  private static Set<String> sharedPools(OperationContext context) {
    return SharedPools.of(context.varve()).list().stream()
        .map(SharedPools.SharedPool::name)
        .collect(Collectors.toSet());
  }

  /// True if this host runs an automatic replication. Several hosts may have the same one, so that
  /// it outlives each of them. The first to ask runs it for as long as its server is alive.
  public static boolean replicates(OperationContext context, Copies.Followed followed) {
    Cluster cluster = context.cluster().orElse(null);
    if (cluster == null
        || followed.disks().isEmpty()
        || !sharedPools(context)
            .containsAll(followed.disks().stream().map(Addresses::pool).toList())) {
      return true;
    }
    String key = "replications/" + Sha256.hex(followed.what() + "\n" + followed.to());
    String self = cluster.hostId().toString();
    ClusterStore store = cluster.store();
    return store.compareAndSet(key, ClusterStore.ABSENT, self, ClusterStore.Lifetime.LEASE)
        || store.get(key).filter(entry -> entry.value().equals(self)).isPresent();
  }
}
