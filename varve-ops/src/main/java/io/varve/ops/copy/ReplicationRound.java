// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.copy;

import io.varve.engine.Copies;
import io.varve.engine.DiskAddress;
import io.varve.engine.VarveException;
import io.varve.engine.model.CopyOutcome;
import io.varve.engine.replica.Replicas;
import io.varve.ops.OperationContext;
import io.varve.ops.peer.Destination;
import io.varve.ops.peer.PeerLink;
import io.varve.ops.repository.RepositoryTarget;
import io.varve.ops.sharing.SharedUpkeep;
import java.io.IOException;
import java.util.List;
import java.util.function.Consumer;

/// Opens a connection for each destination of a run, and records failures for `copy list`.
final class ReplicationRound {
  private final OperationContext context;
  private final Copies copies;
  private final Copies.Run run;
  private final boolean batch;

  /// @param copies of the view whose rights the run has
  /// @param disks all disks that the run will send
  /// @param batch nobody can type a password
  ReplicationRound(
      OperationContext context,
      Copies copies,
      List<String> disks,
      Copies.Snapshotting policy,
      boolean batch) {
    this.context = context;
    this.copies = copies;
    this.run = copies.begin(disks, policy);
    this.batch = batch;
  }

  void takeOver() {
    run.takeOver();
  }

  /// @param failures receives those of hooks that did not prevent a snapshot
  void useHooks(Consumer<String> failures) {
    run.useHooks(SharedUpkeep.snapshotHooks(context, failures), failures);
  }

  void includeMemory(boolean include) {
    run.includeMemory(include);
  }

  void send(
      List<String> disks,
      Destination place,
      RepositoryTarget.Options backups,
      Copies.Listener listener)
      throws IOException {
    Copies.Listener recording =
        new Copies.Listener() {
          @Override
          public void sent(CopyOutcome outcome) {
            listener.sent(outcome);
          }

          @Override
          public void failed(String disk, VarveException why) {
            listener.failed(disk, why);
            record(disk, place, why);
          }
        };
    if (place.isRepository()) {
      backUp(disks, place, backups, recording);
      return;
    }
    PeerLink.Connected link;
    try {
      link = PeerLink.toReceiver(context, copies, place, batch);
    } catch (VarveException e) {
      disks.forEach(disk -> recording.failed(disk, e));
      return;
    }
    try (PeerLink _ = link.link();
        Copies.Connection connection = link.client()) {
      run.send(connection, disks, place.disk(), place.toString(), recording);
    }
  }

  private void backUp(
      List<String> disks,
      Destination place,
      RepositoryTarget.Options options,
      Copies.Listener listener)
      throws IOException {
    RepositoryTarget target;
    try {
      target = new RepositoryTarget(context, place.repository(), options);
    } catch (VarveException e) {
      disks.forEach(disk -> listener.failed(disk, e));
      return;
    }
    try (target) {
      ((Replicas) copies).backUp(run, disks, place.toString(), target, listener);
    }
  }

  private void record(String disk, Destination place, VarveException why) {
    try {
      copies.failed(DiskAddress.parseDisk(disk), place.toString(), why.reason());
    } catch (VarveException e) {
      // The failure itself has been reported; only `copy list` will not show it.
      why.addSuppressed(e);
    }
  }
}
