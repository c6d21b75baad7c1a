// SPDX-License-Identifier: Apache-2.0
package io.varve.server.cluster;

import io.varve.server.etcd.EtcdMembers.EtcdMember;
import java.net.URI;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;

/// Decides the next change of etcd's members that one host makes, so that one, three or five
/// members vote. Every server evaluates it; there is no coordinator.
///
/// A new voter is first a learner, which cannot cost the quorum. etcd allows one learner at a time,
/// and that serializes additions.
///
/// @param failing the voters whose etcd is not healthy
record VoterPlan(Roster roster, List<EtcdMember> members, Set<UUID> failing) {
  private static final Comparator<HostRecord> WITNESSES_FIRST =
      Comparator.comparing((HostRecord each) -> !each.witness()).thenComparing(HostRecord::name);

  /// The last voter in this order gives up its vote if there is one too many.
  private static final Comparator<HostRecord> HOSTS_FIRST =
      Comparator.comparing(HostRecord::witness).thenComparing(HostRecord::name);

  sealed interface Step {}

  record Wait() implements Step {}

  /// This host becomes a learner.
  record Add() implements Step {}

  record Promote(EtcdMember member) implements Step {}

  record Remove(EtcdMember member) implements Step {}

  /// @param intact this host's etcd has its log
  Step next(HostRecord self, boolean intact) {
    for (EtcdMember member : members) {
      HostRecord host = hostOf(member).orElse(null);
      if (host == null || (member.learner() && !isAvailable(host))) {
        return new Remove(member);
      }
    }
    EtcdMember own = memberOf(self).orElse(null);
    if (own == null) {
      boolean first = candidates().stream().limit(1).anyMatch(self::equals);
      return first && canGrow() && !hasLearner() ? new Add() : new Wait();
    }
    if (!intact) {
      return new Remove(own);
    }
    if (own.learner()) {
      return voters().size() < target() ? new Promote(own) : new Remove(own);
    }
    return mayResign(self) ? new Remove(own) : new Wait();
  }

  /// True if a failing voter can give up its log and start again as a learner. An alarm that all
  /// members report is therefore left to the administrator.
  boolean mayRebuild(HostRecord host) {
    return failing.contains(host.id()) && survivesWithout(host);
  }

  /// True if no voter is about to be added.
  boolean isSettled() {
    return !hasLearner() && !canGrow();
  }

  Set<UUID> voterIds() {
    return roster.hosts().stream()
        .filter(this::votes)
        .map(HostRecord::id)
        .collect(Collectors.toSet());
  }

  Optional<EtcdMember> memberOf(HostRecord host) {
    URI url = host.address().etcdPeerUrl();
    return members.stream().filter(each -> each.peerUrl().equals(url)).findFirst();
  }

  private Optional<HostRecord> hostOf(EtcdMember member) {
    return roster.hosts().stream()
        .filter(each -> each.address().etcdPeerUrl().equals(member.peerUrl()))
        .findFirst();
  }

  private int target() {
    long staying = roster.hosts().stream().filter(each -> !roster.isLeaving(each)).count();
    return staying >= 5 ? 5 : staying >= 3 ? 3 : 1;
  }

  /// An even number of voters tolerates no more failures than one fewer, and has more that can
  /// fail.
  private boolean canGrow() {
    int count = voters().size();
    return count < target() && candidates().size() >= (count % 2 == 0 ? 1 : 2);
  }

  private boolean mayResign(HostRecord self) {
    List<HostRecord> voters = voters();
    boolean surplus =
        roster.isLeaving(self) || (voters.size() > target() && voters.getLast().equals(self));
    return surplus && survivesWithout(self);
  }

  /// True if the other voters have a healthy majority among themselves.
  boolean survivesWithout(HostRecord host) {
    List<HostRecord> others = voters().stream().filter(each -> !each.equals(host)).toList();
    return others.stream()
            .filter(each -> roster.isAlive(each) && !failing.contains(each.id()))
            .count()
        > others.size() / 2;
  }

  /// True if the others can continue without this voter, at once or after one has taken its vote.
  boolean canDoWithout(HostRecord host) {
    return survivesWithout(host) || (voters().equals(List.of(host)) && !candidates().isEmpty());
  }

  private List<HostRecord> voters() {
    return roster.hosts().stream()
        .filter(each -> votes(each) && !roster.isLeaving(each))
        .sorted(HOSTS_FIRST)
        .toList();
  }

  private List<HostRecord> candidates() {
    return roster.hosts().stream()
        .filter(each -> isAvailable(each) && memberOf(each).isEmpty())
        .sorted(WITNESSES_FIRST)
        .toList();
  }

  private boolean votes(HostRecord host) {
    return memberOf(host).filter(each -> !each.learner()).isPresent();
  }

  private boolean isAvailable(HostRecord host) {
    return roster.isAlive(host) && !roster.isLeaving(host);
  }

  private boolean hasLearner() {
    return members.stream().anyMatch(EtcdMember::learner);
  }
}
