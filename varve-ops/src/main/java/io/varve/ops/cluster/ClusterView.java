// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.cluster;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The members and the quorum at one moment.
///
/// @param members hosts and witnesses, by name
/// @param noQuorum why this host is not part of a live majority, with the code `no-quorum`; null if
///   it is
/// @param voters the members that vote in the etcd that Varve runs
/// @param etcdProblems why the etcd of a voter is not healthy, as this host has measured it
public record ClusterView(
    List<Member> members,
    @Nullable Problem noQuorum,
    Set<UUID> voters,
    Map<UUID, String> etcdProblems) {
  public ClusterView {
    members = List.copyOf(members);
    voters = Set.copyOf(voters);
    etcdProblems = Map.copyOf(etcdProblems);
  }

  /// Without voters, as with an existing etcd.
  public ClusterView(List<Member> members, @Nullable Problem noQuorum) {
    this(members, noQuorum, Set.of(), Map.of());
  }

  public ClusterView withEtcdProblems(Map<UUID, String> problems) {
    return new ClusterView(members, noQuorum, voters, problems);
  }

  public boolean hasQuorum() {
    return noQuorum == null;
  }

  /// Returns this view.
  ///
  /// @throws ApiException `no-quorum`, with the reason
  public ClusterView requireQuorum() {
    if (noQuorum != null) {
      throw new ApiException(noQuorum);
    }
    return this;
  }

  /// The members that are not witnesses.
  public List<Member> hosts() {
    return members.stream().filter(each -> !each.witness()).toList();
  }

  public Optional<Member> find(UUID id) {
    return members.stream().filter(each -> each.id().equals(id)).findFirst();
  }

  /// The member with this name.
  ///
  /// @throws ApiException `host-not-found`
  public Member named(String name) {
    return members.stream()
        .filter(each -> each.name().equals(name))
        .findFirst()
        .orElseThrow(() -> hostNotFound(name));
  }

  /// The refusal for a name or ID that no member has.
  public static ApiException hostNotFound(String host) {
    return new ApiException(
        Problem.of(
            404,
            "host-not-found",
            "the cluster has no host '" + host + "'",
            "List the hosts: varve cluster status"));
  }

  /// Of two members, one could not tell the other's failure from its own isolation.
  public boolean allowsTakeover() {
    return members.size() >= 3;
  }
}
