// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.sharing;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import io.varve.api.sharing.JoinPool;
import io.varve.api.sharing.PoolHost;
import io.varve.api.sharing.PoolSharing;
import io.varve.api.sharing.ProbeStore;
import io.varve.api.sharing.SharingOperations;
import io.varve.engine.Varve;
import io.varve.engine.VarveException;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.shared.SharedPools;
import io.varve.engine.shared.SharedPools.SharedPool;
import io.varve.engine.shared.StoreContract;
import io.varve.engine.view.Internals;
import io.varve.image.words.ShellWord;
import io.varve.ops.OperationContext;
import io.varve.ops.cluster.Cluster;
import io.varve.ops.cluster.ClusterStore;
import io.varve.ops.cluster.ClusterView;
import io.varve.ops.cluster.Member;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// The cluster's list of shared pools, and how a host adds one of them.
///
/// The list only tells hosts where to look. The pools record their cluster themselves, so the
/// servers restore the list after it is lost.
public final class PoolDirectory {

  private static final String KEYS = "pools/";

  /// @param path where the host that listed the pool has it
  private record Listed(UUID id, String name, boolean trusted, String path) {

    static Listed parse(ClusterStore.Entry entry) {
      String[] words = entry.value().split(" ", 3);
      UUID id = UUID.fromString(entry.key().substring(KEYS.length()));
      return new Listed(id, words[0], Boolean.parseBoolean(words[1]), words[2]);
    }
  }

  private final Cluster cluster;
  private final Varve varve;
  private final SharedPools pools;
  private final PeerCalls peers;

  public PoolDirectory(Cluster cluster, Varve varve) {
    this.cluster = cluster;
    this.varve = varve;
    this.pools = Internals.of(varve).sharedPools();
    this.peers = new PeerCalls(cluster);
  }

  /// @throws ApiException if this host is in no cluster
  public static PoolDirectory of(OperationContext context) {
    return new PoolDirectory(requireCluster(context), context.varve());
  }

  static Cluster requireCluster(OperationContext context) {
    return context
        .cluster()
        .orElseThrow(() ->
            refusal(
                "not-in-cluster",
                "only the hosts of a cluster can share a pool, and this host is in none",
                "Create or join one first; see varve help cluster."));
  }

  /// Creates a shared pool, or adds the one that another host has created in this directory.
  public PoolSharing create(PoolSpec spec, boolean trust) throws IOException {
    ClusterView view = cluster.view().requireQuorum();
    Optional<Listed> listed =
        listed().stream().filter(each -> each.name().equals(spec.name())).findFirst();
    if (listed.isPresent() && pools.find(spec.path()) == null) {
      throw refusal(
          "pool-exists",
          "the cluster already has a pool '%s', and %s does not contain it"
              .formatted(spec.name(), spec.path()),
          "Mount its file system on this host and give its directory, which is %s on the first host."
              .formatted(listed.get().path()));
    }
    boolean trusted = trust || listed.filter(Listed::trusted).isPresent();
    if (!trusted && pools.find(spec.path()) == null) {
      RootSquash.refuse(spec.path());
    }
    SharedPool pool = pools.create(spec, trusted);
    join(pool, trusted, view);
    return announce(pool.id(), view);
  }

  PoolSharing share(String name, boolean trust) {
    ClusterView view = cluster.view().requireQuorum();
    UUID id = varve.pools().show(name).id();
    if (listed().stream().anyMatch(each -> each.name().equals(name) && !each.id().equals(id))) {
      throw refusal(
          "pool-exists",
          "the cluster already has another pool named '" + name + "'",
          "Copy the disks into that pool instead; see varve help clone.");
    }
    if (!trust) {
      RootSquash.refuse(varve.pools().show(name).path());
    }
    return announce(pools.share(name, trust).id(), view);
  }

  /// Lists a pool of this host, and asks the other hosts to add it.
  private PoolSharing announce(UUID id, ClusterView view) {
    SharedPool pool = own(id).orElseThrow();
    recordMembers(varve, id, view);
    list(pool);
    List<PoolHost> hosts = new ArrayList<>();
    for (Member host : view.hosts()) {
      hosts.add(
          host.id().equals(cluster.hostId())
              ? new PoolHost(host.name(), pool.path().toString(), null)
              : invite(host, id));
    }
    return new PoolSharing(pool.name(), hosts);
  }

  private PoolHost invite(Member host, UUID pool) {
    if (!host.alive()) {
      return new PoolHost(host.name(), null, "it is down, and adds the pool when it returns");
    }
    try {
      return peers.call(host, SharingOperations.JOIN, new JoinPool(pool.toString()));
    } catch (ApiException e) {
      if (e.is("unsafe-store")) {
        throw e;
      }
      String cure = e.problem().cure();
      return new PoolHost(
          host.name(), null, e.problem().detail() + (cure == null ? "" : ". " + cure));
    }
  }

  private void list(SharedPool pool) {
    String value = "%s %s %s".formatted(pool.name(), pool.trusted(), pool.path());
    cluster
        .store()
        .compareAndSet(
            KEYS + pool.id(), ClusterStore.ABSENT, value, ClusterStore.Lifetime.PERMANENT);
  }

  void withdraw(UUID pool) {
    cluster.store().delete(KEYS + pool);
  }

  private List<Listed> listed() {
    return cluster.store().list(KEYS).stream().map(Listed::parse).toList();
  }

  private Optional<SharedPool> own(UUID id) {
    return pools.list().stream().filter(pool -> pool.id().equals(id)).findFirst();
  }

  /// Adds a listed pool, if this host has it at the listed path.
  PoolHost joinListed(UUID id) throws IOException {
    ClusterView view = cluster.view().requireQuorum();
    if (own(id).isEmpty()) {
      Listed listed =
          listed().stream()
              .filter(each -> each.id().equals(id))
              .findFirst()
              .orElseThrow(() -> refusal("pool-not-found", "the cluster has no pool " + id, null));
      SharedPool pool = pools.find(Path.of(listed.path()));
      if (pool == null || !pool.id().equals(id)) {
        throw refusal(
            "pool-gone",
            "pool '%s' is not mounted at %s".formatted(listed.name(), listed.path()),
            "Mount it there. For another path, run on that host: varve pool create %s DIR --shared"
                .formatted(listed.name()));
      }
      join(pool, listed.trusted(), view);
    }
    return new PoolHost(
        Internals.of(varve).owners().self().name(), own(id).orElseThrow().path().toString(), null);
  }

  private void join(SharedPool pool, boolean trusted, ClusterView view) throws IOException {
    if (own(pool.id()).filter(known -> known.path().equals(pool.path())).isEmpty()) {
      pools.requireSafe(pool.path(), trusted);
      if (!trusted) {
        RootSquash.refuse(pool.path());
      }
      probe(pool, view);
    }
    pools.add(pool.path(), trusted);
  }

  /// Probes the file system with the first live host that has the pool.
  private void probe(SharedPool pool, ClusterView view) throws IOException {
    String self = Internals.of(varve).owners().self().name();
    for (Member host : peers.others(view)) {
      List<String> broken;
      try {
        broken =
            StoreContract.probe(
                pool.path(),
                UUID.randomUUID(),
                (probe, step) -> {
                  boolean change = step == StoreContract.Step.CHANGE;
                  ProbeStore request =
                      new ProbeStore(pool.id().toString(), probe.toString(), change);
                  return peers.call(host, SharingOperations.PROBE, request).broken();
                });
      } catch (ApiException e) {
        if (e.is("pool-not-found")) {
          continue;
        }
        throw e;
      }
      if (broken.isEmpty()) {
        return;
      }
      throw refusal(
          "unsafe-store",
          "host '%s' cannot share pool '%s' with host '%s': %s"
              .formatted(self, pool.name(), host.name(), String.join("; ", broken)),
          ("Mount the same file system on both, without client caches or local locks. Then run"
                  + " on %s: varve pool create %s DIR --shared")
              .formatted(self, pool.name()));
    }
    throw refusal(
        "host-unreachable",
        "no other live host has pool '%s', so its file system cannot be probed"
            .formatted(pool.name()),
        "Start a host that has it. If none is left: varve pool rescan "
            + ShellWord.of(pool.path()));
  }

  /// Lists this host's pools, adds those that it lacks, and records the members in all of them.
  ///
  /// @param failures is told of each pool that could not be added or updated
  public void synchronize(ClusterView view, Consumer<String> failures) {
    List<Listed> listed = listed();
    Set<UUID> known = new HashSet<>();
    for (SharedPool pool : pools.list()) {
      known.add(pool.id());
      if (pool.cluster().equals(cluster.id())) {
        attempt(
            pool.name(),
            failures,
            () -> {
              if (listed.stream().noneMatch(each -> each.id().equals(pool.id()))) {
                list(pool);
              }
              recordMembers(varve, pool.id(), view);
            });
      }
    }
    listed.stream()
        .filter(each -> !known.contains(each.id()))
        .forEach(each -> attempt(each.name(), failures, () -> joinListed(each.id())));
  }

  private interface Step {
    void run() throws IOException;
  }

  private static void attempt(String pool, Consumer<String> failures, Step step) {
    try {
      step.run();
    } catch (IOException | ApiException | VarveException e) {
      Problem problem = io.varve.ops.Problems.of(e);
      failures.accept(
          "shared pool %s: %s. %s"
              .formatted(pool, problem.detail(), Objects.requireNonNullElse(problem.cure(), ""))
              .strip());
    }
  }

  /// Makes the cluster's members those by which the pool allows storage snapshots.
  static void recordMembers(Varve varve, UUID pool, ClusterView view) {
    Map<Boolean, Set<String>> byWitness =
        view.members().stream()
            .collect(
                Collectors.partitioningBy(
                    Member::witness, Collectors.mapping(Member::name, Collectors.toSet())));
    Internals.of(varve)
        .sharedPools()
        .setMembers(
            pool, byWitness.getOrDefault(false, Set.of()), byWitness.getOrDefault(true, Set.of()));
  }

  private static ApiException refusal(String code, String detail, @Nullable String cure) {
    return new ApiException(Problem.of(409, code, detail, cure));
  }
}
