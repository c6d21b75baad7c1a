// SPDX-License-Identifier: Apache-2.0
package io.varve.server.cluster;

import static io.varve.server.cluster.ClusterProblems.refused;

import io.varve.api.ApiException;
import io.varve.api.cluster.CreateCluster;
import io.varve.api.cluster.JoinToken;
import io.varve.api.cluster.RebuildCluster;
import io.varve.engine.internal.store.host.LocalHost;
import io.varve.engine.shared.SharedPools;
import io.varve.engine.view.Internals;
import io.varve.ops.OperationContext;
import io.varve.ops.failover.VmRecords;
import io.varve.ops.json.ApiJson;
import io.varve.ops.system.SystemHandlers;
import io.varve.ops.token.ClusterTokens;
import io.varve.ops.token.TokenStore;
import io.varve.server.etcd.EtcdGateway;
import io.varve.server.etcd.EtcdKeys;
import io.varve.server.etcd.LocalEtcd;
import io.varve.server.tls.CertificateAuthority;
import io.varve.server.tls.ClusterCredentials;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Starts a cluster with a new CA and an empty etcd: for the first time, or after a loss.
final class Founding {
  private final ServerMembership membership;
  private final OperationContext context;

  Founding(ServerMembership membership, OperationContext context) {
    this.membership = membership;
    this.context = context;
  }

  JoinToken create(CreateCluster request) throws IOException {
    NodeAddress address = NodeAddress.parse(request.address(), request.port());
    ExternalEtcd external = ExternalEtcd.of(request);
    if (membership.files().isMember()) {
      throw SetupSteps.alreadyMember();
    }
    List<SharedPools.SharedPool> pools = Internals.of(context.varve()).sharedPools().list();
    if (!pools.isEmpty()) {
      String pool = pools.getFirst().name();
      throw refused(
          "already-member",
          "pool '" + pool + "' belongs to an existing cluster",
          "Join that cluster. If it is lost: varve cluster rebuild --address " + address.ip());
    }
    address.requireFree();
    SetupSteps.requireEtcd(external);
    try {
      return found(UUID.randomUUID(), address, external, List.of());
    } catch (IOException | RuntimeException e) {
      SetupSteps.shutDown(membership);
      membership.forget();
      throw e;
    }
  }

  JoinToken rebuild(RebuildCluster request) throws IOException {
    ClusterNode node = membership.node();
    NodeConfig old = membership.files().isMember() ? membership.files().read() : null;
    UUID cluster = old == null ? clusterOfPools() : old.cluster();
    if (old != null) {
      old.authority();
    }
    if (node != null && !request.force() && node.view().hasQuorum()) {
      throw refused(
          "has-quorum",
          "the cluster has a quorum, so it needs no rebuild",
          "Remove failed members with: varve cluster remove HOST. To replace the CA, add `force`.");
    }
    NodeAddress address = address(request, old);
    ExternalEtcd external = old == null ? null : old.externalEtcd();
    SetupSteps.requireFree(address, node);
    SetupSteps.requireEtcd(external);
    List<HostRecord> known = old == null ? List.of() : membership.files().remembered().hosts();
    return found(cluster, address, external, known);
  }

  private static NodeAddress address(RebuildCluster request, @Nullable NodeConfig old) {
    String ip = request.address();
    if (old != null) {
      return NodeAddress.parse(
          Objects.requireNonNullElse(ip, old.address().ip()),
          Objects.requireNonNullElse(request.port(), old.address().port()));
    }
    if (ip == null) {
      throw ApiException.usage("this host is not a member, so `address` is required", null);
    }
    return NodeAddress.parse(ip, request.port());
  }

  private UUID clusterOfPools() {
    Set<UUID> clusters =
        Internals.of(context.varve()).sharedPools().list().stream()
            .map(SharedPools.SharedPool::cluster)
            .collect(Collectors.toSet());
    if (clusters.size() != 1) {
      throw refused(
          "no-cluster",
          "this host is in no cluster, and knows the shared pools of %s"
              .formatted(clusters.isEmpty() ? "none" : "several"),
          "Add the pools of one cluster first: varve pool rescan PATH");
    }
    return clusters.iterator().next();
  }

  /// @param known earlier members. They stay, so that their disks can be taken over, and are in
  ///   maintenance until they join again, so that this does not happen automatically.
  private JoinToken found(
      UUID cluster, NodeAddress address, @Nullable ExternalEtcd external, List<HostRecord> known)
      throws IOException {
    LocalHost host = LocalHost.of(context.home());
    CertificateAuthority authority = CertificateAuthority.generate();
    CertificateAuthority.Keys keys = CertificateAuthority.Keys.generate();
    CertificateAuthority.Issued issued =
        authority.issue(host.id(), false, address.ip(), keys.publicKey());
    NodeConfig config =
        new NodeConfig(
            NodeConfig.FORMAT,
            cluster,
            host.id(),
            address,
            new ClusterCredentials(
                authority.certificate(), authority.key(), issued.certificate(), keys.privateKey()),
            external);
    String version = SystemHandlers.version().varve();
    List<HostRecord> hosts = new ArrayList<>();
    hosts.add(new HostRecord(host.id(), host.name(), address, false, version, issued.serial()));
    known.stream()
        .filter(each -> !each.id().equals(host.id()) && !each.name().equals(host.name()))
        .filter(each -> !each.address().equals(address))
        .forEach(hosts::add);

    LocalEtcd etcd = SetupSteps.shutDown(membership);
    // Before etcd starts, so that no crash leaves an etcd that no membership accounts for.
    membership.files().write(config, new Roster(hosts, Map.of(), Set.of(), Set.of(host.id())));
    try {
      initialize(config, etcd, hosts);
    } finally {
      membership.enter();
    }
    ClusterNode node = membership.requireNode();
    SetupSteps.awaitLease(context, node);
    node.voters().plan();
    return node.admissions().invite(ClusterHandlers.expiry(null, context.clock().instant()), false);
  }

  private void initialize(NodeConfig config, LocalEtcd etcd, List<HostRecord> hosts)
      throws IOException {
    try (EtcdGateway gateway = config.gateway(() -> List.of(config.address().etcdClientUrl()))) {
      if (config.externalEtcd() == null) {
        etcd.bootstrap(config.etcdIdentity());
        awaitEtcd(gateway, etcd);
        etcd.bootstrapped();
      }
      EtcdKeys keys = new EtcdKeys(gateway, config.keyRoot());
      Seal seal = new Seal(config.authority());
      Map<String, String> values = new LinkedHashMap<>();
      new TokenStore(context.home())
          .entries()
          .forEach((name, json) -> {
            String key = ClusterTokens.PREFIX + name;
            values.put(key, seal.seal(key, json));
          });
      VmRecords.savedEntries(context.home(), context::warn)
          .forEach((key, json) -> values.put(key, seal.seal(key, json)));
      // This host comes last: until then it does not replace its files with etcd's content.
      for (HostRecord host : hosts.reversed()) {
        if (!host.id().equals(config.host())) {
          values.put(Roster.MAINTENANCE + host.id(), "true");
        }
        values.put(Roster.HOSTS + host.id(), ApiJson.compact(host));
      }
      for (Map.Entry<String, String> each : values.entrySet()) {
        ClusterProblems.withQuorum(keys.transaction().put(each.getKey(), each.getValue())::commit);
      }
    }
  }

  private void awaitEtcd(EtcdGateway gateway, LocalEtcd etcd) throws IOException {
    SetupSteps.Condition answers =
        () -> {
          if (!etcd.isRunning()) {
            throw new IOException("etcd has exited: " + etcd.lastLogLine());
          }
          return ClusterProblems.withQuorum(() -> gateway.revision(Duration.ZERO)) > 0;
        };
    if (!SetupSteps.await(context, "starting etcd", answers)) {
      throw new IOException("etcd does not answer: " + etcd.lastLogLine());
    }
  }
}
