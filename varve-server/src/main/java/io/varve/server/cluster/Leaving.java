// SPDX-License-Identifier: Apache-2.0
package io.varve.server.cluster;

import static io.varve.server.cluster.ClusterProblems.refused;

import io.varve.api.ApiException;
import io.varve.api.cluster.FormerMember;
import io.varve.api.cluster.LeaveCluster;
import io.varve.api.cluster.RemoveMember;
import io.varve.engine.internal.store.host.LocalHost;
import io.varve.engine.shared.DiskOwner;
import io.varve.engine.shared.SharedPools;
import io.varve.engine.view.Internals;
import io.varve.ops.OperationContext;
import io.varve.ops.cluster.ClusterStore;
import io.varve.ops.failover.ClusterVms;
import io.varve.ops.json.ApiJson;
import io.varve.ops.sharing.SettingsMirror;
import io.varve.ops.token.TokenStore;
import io.varve.server.etcd.EtcdKeys;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.UUID;

/// Takes this host, or a failed member, out of the cluster.
final class Leaving {
  private final ServerMembership membership;
  private final OperationContext context;

  Leaving(ServerMembership membership, OperationContext context) {
    this.membership = membership;
    this.context = context;
  }

  FormerMember leave(LeaveCluster request) throws IOException {
    if (!membership.files().isMember()) {
      throw ClusterProblems.notAMember();
    }
    String name = LocalHost.of(context.home()).name();
    ClusterNode node = membership.node();
    boolean witness = node != null && node.config().witness();
    boolean last = node != null && isAlone(node);
    if (request.force()) {
      context.warn(
          "unless it was removed, the cluster still counts this host: varve cluster remove "
              + name);
    } else {
      resign(membership.requireNode());
    }
    SetupSteps.shutDown(membership);
    if (!last && !witness) {
      // Nothing would tell this host of their revocation.
      new TokenStore(context.home()).replaceAll(Map.of());
      SettingsMirror.deleteCopies(context.home());
    }
    membership.forget();
    return new FormerMember(name);
  }

  private static boolean isAlone(ClusterNode node) {
    node.view();
    List<HostRecord> hosts = node.registry().roster().hosts();
    return hosts.size() == 1 && hosts.getFirst().id().equals(node.hostId());
  }

  private void resign(ClusterNode node) throws IOException {
    Roster roster = node.voters().plan().roster();
    HostRecord self = roster.find(node.hostId()).orElseThrow();
    List<HostRecord> others = roster.hosts().stream().filter(each -> !each.equals(self)).toList();
    requireNoDisks(self, "Stop its VMs, or migrate them: varve host maintenance " + self.name());
    if (!others.isEmpty() && others.stream().allMatch(HostRecord::witness)) {
      throw refused(
          "last-host",
          "this is the last host, and the witness '%s' cannot continue alone"
              .formatted(others.getFirst().name()),
          "Run this on the witness first: varve cluster leave");
    }
    if (!others.isEmpty()) {
      requireNoVms(node, self);
      handOverVote(node, self);
    }
    if (!others.isEmpty() || !node.voters().isManaged()) {
      delete(node, self);
    }
  }

  private void handOverVote(ClusterNode node, HostRecord self) throws IOException {
    VoterPlan plan = node.voters().measuredPlan();
    if (plan.memberOf(self).isEmpty()) {
      return;
    }
    boolean done = false;
    try {
      if (plan.canDoWithout(self)) {
        node.heartbeat().setLeaving(true);
        done =
            SetupSteps.await(
                context,
                "handing over the vote",
                () -> node.voters().plan().memberOf(self).isEmpty());
      }
    } finally {
      if (!done) {
        node.heartbeat().setLeaving(false);
      }
    }
    if (!done) {
      throw noMajorityWithout(self);
    }
  }

  FormerMember remove(RemoveMember request) throws IOException {
    ClusterNode node = membership.requireNode();
    node.config().authority();
    VoterPlan plan = node.voters().measuredPlan();
    UUID id = plan.roster().view(null).named(request.name()).id();
    HostRecord host = plan.roster().find(id).orElseThrow();
    if (id.equals(node.hostId())) {
      throw refused("host-alive", "a host cannot remove itself", "Use: varve cluster leave");
    }
    if (!request.force()) {
      if (plan.roster().isAlive(host)) {
        throw refused(
            "host-alive",
            "'" + host.name() + "' is running",
            "Run this there: varve cluster leave. If that is impossible, add `force`.");
      }
      requireNoDisks(host, "Take them over first: varve host takeover " + host.name());
      requireNoVms(node, host);
    }
    if (plan.voterIds().contains(id) && !plan.survivesWithout(host)) {
      throw noMajorityWithout(host);
    }
    delete(node, host);
    // The servers now remove its etcd member, also if this one is killed.
    if (!SetupSteps.await(
        context, "removing the vote", () -> node.voters().plan().memberOf(host).isEmpty())) {
      context.warn("etcd has not removed its vote yet. Check it: varve cluster status");
    }
    return new FormerMember(host.name());
  }

  private static ApiException noMajorityWithout(HostRecord host) {
    return refused(
        "majority-needed",
        "without '" + host.name() + "' the cluster would have no live, healthy majority",
        "Start or remove the members that are down: varve cluster status");
  }

  private void requireNoDisks(HostRecord host, String cure) {
    for (SharedPools.SharedPool pool : Internals.of(context.varve()).sharedPools().list()) {
      for (DiskOwner owner :
          Internals.of(context.varve()).takeovers().ownedBy(pool.id(), host.id())) {
        if (owner.isExclusive()) {
          throw refused(
              "host-has-disks",
              "'%s' owns disks of shared pools, such as %s".formatted(host.name(), owner.address()),
              cure);
        }
      }
    }
  }

  private static void requireNoVms(ClusterNode node, HostRecord host) {
    List<String> left = host.witness() ? List.of() : ClusterVms.leftOn(node, host.id());
    if (!left.isEmpty()) {
      throw refused(
          "host-not-empty",
          "'%s' still has %s".formatted(host.name(), String.join(", ", left)),
          ("Move its VMs: varve host maintenance %s. With `force`, the cluster keeps their"
                  + " definitions, and loses those of unregistered domains.")
              .formatted(host.name()));
    }
  }

  private static void delete(ClusterNode node, HostRecord host) {
    EtcdKeys keys = node.registry().keys();
    String key = Roster.HOSTS + host.id();
    ClusterStore.Entry entry = ClusterProblems.withQuorum(() -> keys.get(key)).orElse(null);
    if (entry == null) {
      return;
    }
    // From this read, because the host may have joined again with a new certificate.
    String serial = ApiJson.read(entry.value(), HostRecord.class).serial();
    EtcdKeys.Transaction change =
        keys.transaction()
            .ifRevision(key, entry.revision())
            .delete(key)
            .delete(Roster.ALIVE + host.id())
            .delete(Roster.MAINTENANCE + host.id())
            .put(Roster.REVOKED + serial, host.name());
    if (!ClusterProblems.withQuorum(change::commit)) {
      throw refused("busy", "'" + host.name() + "' has just changed", "Run the command again.");
    }
  }
}
