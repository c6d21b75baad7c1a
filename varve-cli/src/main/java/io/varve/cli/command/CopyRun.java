// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.engine.Copies;
import io.varve.engine.DiskAddress;
import io.varve.engine.VarveException;
import io.varve.engine.model.CopyOutcome;
import java.io.IOException;
import java.util.List;

/// Opens a connection for each destination of a run, and records failures for `copy list`.
final class CopyRun {
  private final Session session;
  private final Copies.Run run;
  private final boolean batch;

  /// @param disks all disks that the run will send
  /// @param batch nobody can type a password
  CopyRun(Session session, List<String> disks, Copies.Snapshotting policy, boolean batch) {
    this.session = session;
    this.run = session.varve().copies().begin(disks, policy);
    this.batch = batch;
  }

  void send(List<String> disks, CopyPlace place, Copies.Listener listener) throws IOException {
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
    CopyLink link;
    try {
      link = CopyLink.open(session.varve(), session.terminal(), place, batch);
    } catch (VarveException e) {
      disks.forEach(disk -> recording.failed(disk, e));
      return;
    }
    try (link) {
      run.send(link.connection(), disks, place.disk(), place.toString(), recording);
    }
  }

  private void record(String disk, CopyPlace place, VarveException why) {
    try {
      session.varve().copies().failed(DiskAddress.parseDisk(disk), place.toString(), why.reason());
    } catch (VarveException e) {
      // The failure itself has been reported; only `copy list` will not show it.
      why.addSuppressed(e);
    }
  }
}
