// SPDX-License-Identifier: Apache-2.0
package io.varve.server.cluster;

import io.varve.server.etcd.EtcdMembers;
import io.varve.server.etcd.EtcdMembers.EtcdMember;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.UUID;

/// Carries out this host's part of the [VoterPlan]. Thread-safe.
final class VoterControl {
  /// An etcd that cannot start must not change the members several times a second.
  private static final Duration BETWEEN_ADDITIONS = Duration.ofSeconds(3);

  private final NodeContext node;
  private final MemberRegistry registry;
  private final VoterHealth health;
  private final EtcdMembers etcd;
  private long added = System.nanoTime() - BETWEEN_ADDITIONS.toNanos();

  VoterControl(NodeContext node, MemberRegistry registry, VoterHealth health) {
    this.health = health;
    this.node = node;
    this.registry = registry;
    this.etcd = new EtcdMembers(registry.gateway());
  }

  /// Reads the current state. An existing etcd has no members that are Varve's business.
  ///
  /// @throws ApiException `no-quorum`
  synchronized VoterPlan plan() throws IOException {
    // In this order: a member whose host is missing from the later read has really been removed.
    List<EtcdMember> members = isManaged() ? ClusterProblems.withQuorum(etcd::list) : List.of();
    registry.view().requireQuorum();
    VoterPlan plan = new VoterPlan(registry.roster(), members, health.problems().keySet());
    registry.setVoters(plan.voterIds());
    return plan;
  }

  /// The same with the health of each voter measured now, for a decision that is made only once.
  VoterPlan measuredPlan() throws IOException {
    VoterPlan plan = plan();
    Set<UUID> failing = health.failingNow(plan.roster().withVoters(plan.voterIds()));
    return new VoterPlan(plan.roster(), plan.members(), failing);
  }

  boolean isManaged() {
    return node.config().externalEtcd() == null;
  }

  /// Takes one step. Returns false if further steps are expected soon, here or on another host.
  synchronized boolean step() throws IOException {
    if (!isManaged()) {
      return true;
    }
    VoterPlan plan = plan();
    HostRecord self = plan.roster().find(node.config().host()).orElse(null);
    if (self == null) {
      return true;
    }
    if (plan.memberOf(self).isEmpty() && node.etcd().isConfigured()) {
      node.etcd().retire();
      node.log().line("this host no longer votes");
    }
    boolean rebuild = health.needsRebuild() && plan.mayRebuild(self);
    if (rebuild) {
      node.log()
          .warning(
              "rebuilding this host's etcd, which keeps failing: " + node.etcd().lastLogLine());
      health.restart();
    }
    switch (plan.next(self, node.etcd().isIntact() && !rebuild)) {
      case VoterPlan.Wait _ -> {
        return plan.isSettled();
      }
      case VoterPlan.Add _ -> add(self);
      case VoterPlan.Promote(EtcdMember member) -> promote(member, self);
      case VoterPlan.Remove(EtcdMember member) -> {
        node.log().line("removing etcd member " + member.peerUrl().getRawAuthority());
        etcd.remove(member);
      }
    }
    return false;
  }

  private void add(HostRecord self) throws IOException {
    if (System.nanoTime() - added > BETWEEN_ADDITIONS.toNanos()) {
      added = System.nanoTime();
      node.etcd().join(node.config().etcdIdentity(), etcd.addLearner(self.address().etcdPeerUrl()));
    }
  }

  private void promote(EtcdMember member, HostRecord self) throws IOException {
    // etcd counts a learner of a short log as caught up before it has ever answered.
    if (!member.name().isEmpty() && etcd.promote(member)) {
      registry.gateway().prefer(self.address().etcdClientUrl());
      node.log().line("this host now votes");
    }
  }
}
