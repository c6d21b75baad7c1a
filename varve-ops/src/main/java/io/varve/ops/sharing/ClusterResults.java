// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.sharing;

import io.varve.api.cluster.ClusterMember;
import io.varve.api.cluster.ClusterOperations;
import io.varve.api.cluster.ClusterStatus;
import io.varve.api.cluster.MemberRole;
import io.varve.api.cluster.ShowCluster;
import io.varve.api.sharing.OwnedDisk;
import io.varve.ops.Handlers;
import io.varve.ops.OperationContext;
import io.varve.ops.cluster.Cluster;
import io.varve.ops.cluster.ClusterView;
import io.varve.ops.cluster.Member;
import io.varve.ops.failover.ClusterHealth;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Converts between the view of a cluster and its form in the API.
public final class ClusterResults {
  private ClusterResults() {}

  public static void register(Handlers handlers) {
    handlers.add(ClusterOperations.SHOW, ClusterResults::show);
  }

  private static ClusterStatus show(ShowCluster request, OperationContext context) {
    List<OwnedDisk> owners = request.owners() ? SharingHandlers.owners(context) : null;
    return context
        .cluster()
        .map(cluster -> {
          ClusterView view = cluster.view();
          return status(cluster, view, ClusterHealth.storageProblems(context, view), owners);
        })
        .orElse(new ClusterStatus(null, false, null, List.of(), owners));
  }

  public static ClusterStatus status(Cluster cluster, ClusterView view) {
    return status(cluster, view, Map.of(), null);
  }

  private static ClusterStatus status(
      Cluster cluster,
      ClusterView view,
      Map<UUID, String> storageProblems,
      @Nullable List<OwnedDisk> owners) {
    List<ClusterMember> members =
        view.members().stream()
            .map(each ->
                new ClusterMember(
                    each.id(),
                    each.name(),
                    each.address(),
                    each.port(),
                    each.witness() ? MemberRole.WITNESS : MemberRole.HOST,
                    each.version(),
                    each.alive(),
                    each.bootId(),
                    each.maintenance(),
                    view.voters().contains(each.id()),
                    each.id().equals(cluster.hostId()),
                    view.etcdProblems().get(each.id()),
                    storageProblems.get(each.id())))
            .toList();
    return new ClusterStatus(cluster.id(), view.hasQuorum(), view.noQuorum(), members, owners);
  }

  public static ClusterView view(ClusterStatus status) {
    List<Member> members =
        status.members().stream()
            .map(each ->
                new Member(
                    each.id(),
                    each.name(),
                    each.address(),
                    each.port(),
                    each.role() == MemberRole.WITNESS,
                    each.version(),
                    each.alive(),
                    each.bootId(),
                    each.maintenance()))
            .toList();
    Set<UUID> voters =
        status.members().stream()
            .filter(ClusterMember::voter)
            .map(ClusterMember::id)
            .collect(Collectors.toSet());
    Map<UUID, String> etcdProblems = new HashMap<>();
    for (ClusterMember member : status.members()) {
      if (member.etcdProblem() != null) {
        etcdProblems.put(member.id(), member.etcdProblem());
      }
    }
    return new ClusterView(members, status.problem(), voters, etcdProblems);
  }
}
