// SPDX-License-Identifier: Apache-2.0
package io.varve.api.cluster;

import io.varve.api.Operation;
import io.varve.api.Permission;
import io.varve.api.Placement;
import java.util.List;

/// The operations on the cluster's membership. All but [#SHOW] run only in a server.
public final class ClusterOperations {
  public static final Operation<ShowCluster, ClusterStatus> SHOW =
      Operation.get("showCluster", "/cluster", ShowCluster.class)
          .requires(Permission.VIEW, "Shows the cluster's members and quorum")
          .runs(Placement.LOCAL)
          .returns(ClusterStatus.class);

  public static final Operation<CreateCluster, JoinToken> CREATE =
      Operation.post("createCluster", "/cluster", CreateCluster.class)
          .requires(Permission.ADMINISTER, "Creates a cluster with this host as its first member")
          .runs(Placement.LOCAL)
          .creates()
          .returns(JoinToken.class);

  public static final Operation<CreateJoinToken, JoinToken> CREATE_TOKEN =
      Operation.post("createJoinToken", "/cluster/join-tokens", CreateJoinToken.class)
          .requires(Permission.ADMINISTER, "Creates a token with which one host can join")
          .runs(Placement.LOCAL)
          .creates()
          .returns(JoinToken.class);

  public static final Operation<JoinCluster, ClusterStatus> JOIN =
      Operation.post("joinCluster", "/cluster/join", JoinCluster.class)
          .requires(Permission.ADMINISTER, "Makes this host a member of a cluster")
          .runs(Placement.LOCAL)
          .returns(ClusterStatus.class);

  public static final Operation<LeaveCluster, FormerMember> LEAVE =
      Operation.post("leaveCluster", "/cluster/leave", LeaveCluster.class)
          .requires(Permission.ADMINISTER, "Takes this host out of its cluster")
          .runs(Placement.LOCAL)
          .returns(FormerMember.class);

  public static final Operation<RemoveMember, FormerMember> REMOVE =
      Operation.delete("removeMember", "/cluster/members/{name}", RemoveMember.class)
          .requires(Permission.ADMINISTER, "Removes a failed member and revokes its certificate")
          .runs(Placement.LOCAL)
          .returns(FormerMember.class);

  public static final Operation<RebuildCluster, JoinToken> REBUILD =
      Operation.post("rebuildCluster", "/cluster/rebuild", RebuildCluster.class)
          .requires(Permission.ADMINISTER, "Starts a new etcd after the majority was lost for good")
          .runs(Placement.LOCAL)
          .returns(JoinToken.class);

  public static final Operation<StoreRequest, StoreReply> STORE =
      Operation.post("accessClusterStore", "/cluster/store", StoreRequest.class)
          .requires(Permission.ADMINISTER, "Reads or changes the cluster's store for a command")
          .runs(Placement.LOCAL)
          .internal()
          .returns(StoreReply.class);

  public static final Operation<MarkMember, StoreReply> MARK =
      Operation.post("markMember", "/cluster/mark", MarkMember.class)
          .requires(Permission.ADMINISTER, "Records whether a member is in maintenance")
          .runs(Placement.LOCAL)
          .internal()
          .returns(StoreReply.class);

  public static final Operation<ListClusterVms, List<ClusterVm>> VMS =
      Operation.get("listClusterVms", "/cluster/vms", ListClusterVms.class)
          .requires(Permission.VIEW, "Lists the cluster's VMs, and whether they run as they should")
          .runs(Placement.LOCAL)
          .returnsList(ClusterVm.class);

  public static final Operation<SetVm, ClusterVm> SET_VM =
      Operation.put("setVm", "/vms/{vm}/settings", SetVm.class)
          .requires(Permission.ADMINISTER, "Sets whether and in which order a VM is restarted")
          .runs(Placement.QUORUM)
          .returns(ClusterVm.class);

  private ClusterOperations() {}
}
