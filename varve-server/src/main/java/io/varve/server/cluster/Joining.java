// SPDX-License-Identifier: Apache-2.0
package io.varve.server.cluster;

import static io.varve.server.cluster.ClusterProblems.refused;

import io.varve.api.ApiException;
import io.varve.api.cluster.ClusterStatus;
import io.varve.api.cluster.JoinCluster;
import io.varve.engine.internal.store.host.LocalHost;
import io.varve.engine.shared.SharedPools;
import io.varve.engine.view.Internals;
import io.varve.ops.OperationContext;
import io.varve.ops.sharing.ClusterResults;
import io.varve.ops.system.SystemHandlers;
import io.varve.ops.token.TokenStore;
import io.varve.server.tls.CertificateAuthority;
import io.varve.server.tls.ClusterCredentials;
import java.io.IOException;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/// Makes this host a member, or a member of the rebuilt cluster.
final class Joining {
  private final ServerMembership membership;
  private final OperationContext context;

  Joining(ServerMembership membership, OperationContext context) {
    this.membership = membership;
    this.context = context;
  }

  ClusterStatus join(JoinCluster request) throws IOException {
    JoinSecret token = JoinSecret.parse(request.token());
    NodeAddress address = NodeAddress.parse(request.address(), request.port());
    NodeConfig old = membership.files().isMember() ? membership.files().read() : null;
    ClusterNode current = membership.node();
    if (current != null
        && current.config().credentials().authorityFingerprint().equals(token.authority())
        && current.view().hasQuorum()) {
      throw SetupSteps.alreadyMember();
    }
    SetupSteps.requireFree(address, current);
    // A member's tokens are a copy of the cluster's, and may include some that were revoked since.
    Map<String, String> tokens =
        old == null && !request.witness() ? new TokenStore(context.home()).entries() : Map.of();
    LocalHost host = LocalHost.of(context.home());
    Function<@Nullable String, JoinProtocol.Application> application =
        publicKey ->
            new JoinProtocol.Application(
                NodeConfig.FORMAT,
                token.secret(),
                host.id(),
                host.name(),
                address,
                request.witness(),
                SystemHandlers.version().varve(),
                publicKey,
                tokens);

    // Whatever can be refused is refused before the token is used up.
    JoinProtocol.Welcome offer = JoinProtocol.send(token, application.apply(null));
    if (old != null && !old.cluster().equals(offer.cluster())) {
      throw SetupSteps.alreadyMember();
    }
    requirePoolsFit(offer.cluster(), request.witness());
    SetupSteps.requireEtcd(offer.externalEtcd());

    CertificateAuthority.Keys keys = CertificateAuthority.Keys.generate();
    JoinProtocol.Welcome welcome = JoinProtocol.send(token, application.apply(keys.publicKey()));
    ClusterCredentials credentials =
        new ClusterCredentials(
            welcome.authority(),
            welcome.authorityKey(),
            Objects.requireNonNull(welcome.certificate()),
            keys.privateKey());
    SetupSteps.shutDown(membership);
    membership
        .files()
        .write(
            new NodeConfig(
                NodeConfig.FORMAT,
                welcome.cluster(),
                host.id(),
                address,
                credentials,
                welcome.externalEtcd()),
            welcome.members());
    if (!tokens.isEmpty()) {
      context.warn(
          "this host's API tokens now work on every host: " + String.join(", ", tokens.keySet()));
    }
    return settle(membership.enter());
  }

  private void requirePoolsFit(UUID cluster, boolean witness) {
    for (SharedPools.SharedPool pool : Internals.of(context.varve()).sharedPools().list()) {
      if (witness || !pool.cluster().equals(cluster)) {
        throw refused(
            "pool-shared",
            "this host has the shared pool '%s', %s"
                .formatted(
                    pool.name(),
                    witness ? "and a witness has none" : "which belongs to another cluster"),
            "Forget it first: varve pool forget " + pool.name());
      }
    }
  }

  private ClusterStatus settle(ClusterNode node) throws IOException {
    String firewall =
        "Allow the TCP ports %d to %d between all members, and check: varve cluster status"
            .formatted(node.config().address().port(), node.config().address().port() + 3);
    if (!SetupSteps.awaitLease(context, node)) {
      throw new ApiException(
          ClusterProblems.noQuorum("this host has joined, but cannot reach etcd", firewall));
    }
    if (node.voters().isManaged()
        && !SetupSteps.await(context, "adding voters", () -> node.voters().plan().isSettled())) {
      context.warn("not all voters have been added yet. " + firewall);
    }
    return ClusterResults.status(node, node.view());
  }
}
