// SPDX-License-Identifier: Apache-2.0
package io.varve.server.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.server.etcd.EtcdMembers.EtcdMember;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import org.junit.jupiter.api.Test;

/// Runs the plan of every live member against a model of etcd's member list.
class VoterPlanTest {
  private final List<HostRecord> hosts = new ArrayList<>();
  private final Map<UUID, Roster.Presence> alive = new HashMap<>();
  private final Set<UUID> failing = new HashSet<>();
  private final List<EtcdMember> etcd = new ArrayList<>();

  private HostRecord join(boolean witness) {
    int number = hosts.size() + 1;
    HostRecord host =
        new HostRecord(
            new UUID(0, number),
            "h" + number,
            new NodeAddress("10.0.0." + number, 7440),
            witness,
            "",
            "");
    hosts.add(host);
    alive.put(host.id(), new Roster.Presence(host.id(), false));
    if (etcd.isEmpty()) {
      etcd.add(new EtcdMember(host.name(), host.name(), host.address().etcdPeerUrl(), false));
    }
    return host;
  }

  private void join(int count) {
    for (int i = 0; i < count; i++) {
      join(false);
    }
  }

  private VoterPlan plan() {
    return new VoterPlan(new Roster(hosts, alive, Set.of(), Set.of()), List.copyOf(etcd), failing);
  }

  @Test
  void aFailingVoterIsRebuiltOnlyWhileTheOthersAreAHealthyMajority() {
    join(3);
    settle();
    HostRecord third = hosts.getLast();
    assertThat(plan().mayRebuild(third)).isFalse();

    failing.add(third.id());
    assertThat(plan().mayRebuild(third)).isTrue();
    assertThat(plan().survivesWithout(hosts.getFirst())).isFalse();

    failing.add(hosts.getFirst().id());
    assertThat(plan().mayRebuild(third)).isFalse();
  }

  /// All members decide on the same state, and then all act. Returns the voters.
  private List<String> settle() {
    for (int round = 0; round < 30; round++) {
      VoterPlan plan = plan();
      for (HostRecord host : hosts) {
        if (alive.containsKey(host.id())) {
          apply(host, plan.next(host, true));
        }
      }
      if (plan.members().equals(etcd)) {
        assertThat(etcd).noneMatch(EtcdMember::learner);
        return etcd.stream().map(EtcdMember::name).sorted().toList();
      }
    }
    throw new AssertionError("the voters keep changing: " + etcd);
  }

  private void apply(HostRecord host, VoterPlan.Step step) {
    switch (step) {
      case VoterPlan.Wait _ -> {}
      case VoterPlan.Add _ -> {
        assertThat(etcd).noneMatch(EtcdMember::learner);
        etcd.add(new EtcdMember(host.name(), host.name(), host.address().etcdPeerUrl(), true));
      }
      case VoterPlan.Promote(EtcdMember each) ->
          etcd.set(
              etcd.indexOf(each), new EtcdMember(each.id(), each.name(), each.peerUrl(), false));
      case VoterPlan.Remove(EtcdMember each) -> etcd.remove(each);
    }
  }

  @Test
  void oneThreeOrFiveMembersVoteAsTheClusterGrowsAndShrinks() {
    List<Integer> voters = new ArrayList<>();
    for (int i = 0; i < 7; i++) {
      join(false);
      voters.add(settle().size());
    }
    while (hosts.size() > 1) {
      HostRecord first = hosts.getFirst();
      alive.put(first.id(), new Roster.Presence(first.id(), true));
      assertThat(settle()).doesNotContain(first.name());
      hosts.removeFirst();
      voters.add(settle().size());
    }
    assertThat(voters).containsExactly(1, 1, 3, 3, 5, 5, 5, 5, 5, 3, 3, 1, 1);
  }

  @Test
  void theSecondVoterIsAddedOnlyIfAThirdCanFollow() {
    join(3);
    alive.remove(hosts.get(2).id());
    assertThat(settle()).containsExactly("h1");
    assertThat(plan().isSettled()).isTrue();
  }

  @Test
  void aDeadVoterKeepsItsVoteUntilItIsRemoved() {
    join(4);
    assertThat(settle()).containsExactly("h1", "h2", "h3");
    alive.remove(hosts.get(1).id());
    assertThat(settle()).containsExactly("h1", "h2", "h3");
    assertThat(plan().canDoWithout(hosts.getFirst())).isFalse();
    hosts.remove(1);
    assertThat(settle()).containsExactly("h1", "h3", "h4");
  }

  @Test
  void aDeadLearnerMakesRoomAndAWitnessGoesFirst() {
    join(3);
    HostRecord witness = join(true);
    assertThat(plan().next(witness, false)).isEqualTo(new VoterPlan.Add());
    apply(witness, new VoterPlan.Add());
    alive.remove(witness.id());
    assertThat(settle()).containsExactly("h1", "h2", "h3");
  }

  @Test
  void aVoterThatHasLostItsLogStartsAgainAsALearner() {
    join(3);
    settle();
    apply(hosts.get(1), plan().next(hosts.get(1), false));
    assertThat(etcd).hasSize(2);
    assertThat(settle()).containsExactly("h1", "h2", "h3");
  }
}
