// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.sharing;

import io.varve.api.Problem;
import io.varve.engine.Copies;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.model.CopyView;
import io.varve.ops.Addresses;
import io.varve.ops.OperationContext;
import io.varve.ops.Sha256;
import io.varve.ops.cluster.Cluster;
import io.varve.ops.cluster.ClusterStore;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/// Decides which automatic replications this host runs in one upkeep. Every host's upkeep offers to
/// run those of the cluster, so they continue for as long as one host reaches the destination. A
/// claim keeps the others away until it is closed, or this host's lease ends. For one thread.
public final class ReplicationClaims implements AutoCloseable {
  private final OperationContext context;
  private final @Nullable Cluster cluster;
  private final Set<String> shared;
  private final Map<String, Optional<Problem>> obstacles = new HashMap<>();
  private final List<ClusterStore.Entry> held = new ArrayList<>();

  public ReplicationClaims(OperationContext context) {
    this.context = context;
    this.cluster = context.cluster().orElse(null);
    this.shared = cluster == null ? Set.of() : SharedUpkeep.sharedPools(context);
  }

  /// Why this host cannot run a replication of the cluster. It must not claim that one, or it would
  /// keep away a host that can.
  public Optional<Problem> obstacle(Copies.Followed followed) {
    if (cluster == null || !SharedUpkeep.isShared(followed, shared)) {
      return Optional.empty();
    }
    Optional<Problem> obstacle =
        obstacles.computeIfAbsent(followed.to(), to -> ClusterSettings.obstacle(context, to));
    if (obstacle.isPresent()) {
      // An upkeep that was killed has left it.
      ownClaim(cluster, followed).ifPresent(held::add);
    }
    // Only one host records it, so that a spare host's missing key does not fail the replica.
    if (obstacle.isPresent() && SharedUpkeep.isResponsible(context, cluster, followed.disks())) {
      for (String disk : followed.disks()) {
        context
            .varve()
            .copies()
            .failed(
                DiskAddress.parseDisk(disk),
                followed.to(),
                obstacle.get().detail(),
                ProblemCode.NOT_ALLOWED_HERE);
      }
    }
    return obstacle;
  }

  /// False if another host is running it.
  public boolean claim(Copies.Followed followed) {
    if (cluster == null
        || followed.disks().isEmpty()
        || !shared.containsAll(followed.disks().stream().map(Addresses::pool).toList())) {
      return true;
    }
    String self = cluster.hostId().toString();
    cluster
        .store()
        .compareAndSet(key(followed), ClusterStore.ABSENT, self, ClusterStore.Lifetime.LEASE);
    Optional<ClusterStore.Entry> claim = ownClaim(cluster, followed);
    if (SharedUpkeep.isShared(followed, shared)) {
      // A pool of this host is another destination than one of that name elsewhere, so its claim
      // stays.
      claim.ifPresent(held::add);
    }
    return claim.isPresent();
  }

  private static String key(Copies.Followed followed) {
    return "replications/" + Sha256.hex(followed.what() + "\n" + followed.to());
  }

  private static Optional<ClusterStore.Entry> ownClaim(Cluster cluster, Copies.Followed followed) {
    String self = cluster.hostId().toString();
    return cluster.store().get(key(followed)).filter(each -> each.value().equals(self));
  }

  /// The host that is down and alone could update a replica.
  public Optional<String> missingHost(CopyView copy) {
    if (cluster == null || !shared.contains(Addresses.pool(copy.disk()))) {
      return Optional.empty();
    }
    return ClusterSettings.hosts(cluster).entrySet().stream()
        .filter(each -> !each.getKey().alive())
        .filter(each -> each.getValue().replications().contains(copy.disk() + " " + copy.to()))
        .map(each -> each.getKey().name())
        .findFirst();
  }

  @Override
  public void close() {
    if (cluster != null) {
      for (ClusterStore.Entry claim : held) {
        cluster.store().compareAndDelete(claim.key(), claim.revision());
      }
    }
  }
}
