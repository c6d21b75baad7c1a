// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.serve;

import io.varve.engine.internal.access.attach.AwaitedLayerRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.serve.HeldDisk.Recovery;
import io.varve.image.chain.Chain;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.RedoLogs;
import io.varve.image.qcow2.RedoStatus;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;

/// Whether a disk that the server opens still has the content that its last clients saw.
record DiskRecovery(Recovery outcome, List<String> notes) {
  static DiskRecovery of(Context context, ResolvedDisk found, Chain chain) throws IOException {
    if (!chain.writable()) {
      return new DiskRecovery(Recovery.NONE, List.of());
    }
    RedoStatus status = ((Qcow2Layer) chain.top()).redoStatus();
    Recovery outcome = Recovery.NONE;
    List<String> notes = new ArrayList<>();
    if (RedoLogs.local().hasLostWrites(found.disk().id())) {
      outcome = Recovery.LOST;
      notes.add(
          found.address()
              + ": discarded unflushed writes: a flush failed, or the disk was changed without"
              + " them after its server crashed");
    } else if (AwaitedLayerRow.isBroken(context, found)) {
      outcome = Recovery.LOST;
      notes.add(
          found.address()
              + ": another program opened its file for writing while the server was stopped");
    } else if (status.replayed() > 0) {
      outcome = Recovery.REPLAYED;
      notes.add(found.address() + ": replayed unflushed writes from its redo log");
    }
    if (outcome != Recovery.LOST) {
      AwaitedLayerRow.delete(context, found);
    }
    if (status.writeThrough() != null) {
      notes.add(
          "%s: every write that allocates is flushed, because %s"
              .formatted(found.address(), status.writeThrough()));
    }
    return new DiskRecovery(outcome, List.copyOf(notes));
  }

  void acknowledge(Context context, ResolvedDisk found) {
    if (outcome == Recovery.LOST) {
      Problems.guard(() -> {
        RedoLogs.local().forgetLostWrites(found.disk().id());
        AwaitedLayerRow.delete(context, found);
        return true;
      });
    }
  }
}
