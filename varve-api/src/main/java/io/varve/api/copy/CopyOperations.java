// SPDX-License-Identifier: Apache-2.0
package io.varve.api.copy;

import io.varve.api.Operation;
import io.varve.api.Permission;
import io.varve.api.Placement;

/// The operations that replicate disks.
public final class CopyOperations {
  public static final Operation<ListReplicas, ReplicaList> LIST =
      Operation.get("listCopies", "/copies", ListReplicas.class)
          .requires(Permission.VIEW, "Lists replicas and how far behind they are")
          .runs(Placement.LOCAL)
          .returns(ReplicaList.class);

  public static final Operation<SendDisks, Transfers> SEND =
      Operation.post("sendDisks", "/copies", SendDisks.class)
          .requires(Permission.OPERATE, "Replicates a disk, a pool or a VM")
          .runs(Placement.QUORUM)
          .returns(Transfers.class);

  public static final Operation<VerifyReplicas, ReplicaComparisons> VERIFY =
      Operation.post("verifyCopies", "/copies/verify", VerifyReplicas.class)
          .requires(Permission.READ_DATA, "Compares snapshots with their replicas by digest")
          .runs(Placement.QUORUM)
          .returns(ReplicaComparisons.class);

  public static final Operation<ForgetReplicas, ForgottenReplicas> FORGET =
      Operation.delete("forgetCopy", "/copies", ForgetReplicas.class)
          .requires(Permission.OPERATE, "Stops replicating to a destination")
          .runs(Placement.QUORUM)
          .returns(ForgottenReplicas.class);

  public static final Operation<AcceptLoss, AcceptedLoss> ACCEPT_LOSS =
      Operation.post("acceptLoss", "/copies/accept-loss", AcceptLoss.class)
          .requires(Permission.OPERATE, "Accepts that a destination has lost replicas or backups")
          .runs(Placement.QUORUM)
          .returns(AcceptedLoss.class);

  private CopyOperations() {}
}
