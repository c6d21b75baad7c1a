// SPDX-License-Identifier: Apache-2.0
package io.varve.server.cluster;

import io.varve.server.etcd.EtcdGateway;
import java.io.Closeable;
import java.io.IOException;
import java.net.URI;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/// Measures the etcd of every voter. A lease shows nothing about it, because a server renews its
/// lease through any member. Thread-safe, but only one thread may call [#measure].
final class VoterHealth implements Closeable {
  /// Longer than an election.
  private static final Duration PATIENCE = Duration.ofSeconds(3);

  /// Long enough for etcd to be started again several times.
  private static final Duration BEFORE_REBUILD = Duration.ofSeconds(30);

  private final NodeConfig config;
  private final Map<URI, EtcdGateway> gateways = new ConcurrentHashMap<>();
  private final Map<UUID, String> problems = new ConcurrentHashMap<>();

  /// When this host's etcd was last healthy, or could not be.
  private volatile long excused = System.nanoTime();

  VoterHealth(NodeConfig config) {
    this.config = config;
  }

  /// @param quorum without one, no etcd can be healthy
  void measure(Roster roster, boolean quorum) throws IOException {
    problems.keySet().retainAll(roster.voters());
    for (HostRecord voter : roster.hosts()) {
      if (roster.voters().contains(voter.id())) {
        String problem = probe(gateway(voter.address().etcdClientUrl()));
        problems.compute(voter.id(), (_, _) -> problem);
      }
    }
    if (!quorum || !problems.containsKey(config.host())) {
      restart();
    }
  }

  /// Probes the live voters now. The result of [#measure] can be several seconds old.
  Set<UUID> failingNow(Roster roster) throws IOException {
    Set<UUID> failing = new HashSet<>();
    for (HostRecord voter : roster.hosts()) {
      if (roster.voters().contains(voter.id()) && roster.isAlive(voter)) {
        try (EtcdGateway gateway = config.gateway(() -> List.of(voter.address().etcdClientUrl()))) {
          if (probe(gateway) != null) {
            failing.add(voter.id());
          }
        }
      }
    }
    return failing;
  }

  private EtcdGateway gateway(URI endpoint) throws IOException {
    EtcdGateway gateway = gateways.get(endpoint);
    if (gateway == null) {
      gateway = config.gateway(() -> List.of(endpoint));
      gateways.put(endpoint, gateway);
    }
    return gateway;
  }

  private static @Nullable String probe(EtcdGateway gateway) {
    try {
      List<String> errors = gateway.errors(PATIENCE);
      return errors.isEmpty() ? null : String.join("; ", errors);
    } catch (IOException e) {
      return Objects.toString(e.getMessage(), "no answer");
    }
  }

  /// By the ID of the voter.
  Map<UUID, String> problems() {
    return Map.copyOf(problems);
  }

  /// True if this host's etcd has been failing for a while, although the cluster has a quorum.
  boolean needsRebuild() {
    return problems.containsKey(config.host())
        && System.nanoTime() - excused > BEFORE_REBUILD.toNanos();
  }

  /// Gives this host's etcd the whole time again.
  void restart() {
    excused = System.nanoTime();
  }

  @Override
  public void close() {
    gateways.values().forEach(EtcdGateway::close);
  }
}
