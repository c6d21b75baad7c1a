// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.snapshot.storage;

import io.varve.engine.internal.access.guard.Definitions;
import io.varve.engine.internal.access.guard.NextStartGuard;
import io.varve.engine.internal.access.machine.LiveDisk;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.lifecycle.PendingRemark;
import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.tree.AutomaticNames;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.image.ImageInUseException;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;

/// Takes storage snapshots of a disk that is offline or open in a registered VM. The caller holds
/// the lock of the disk's family.
public record DiskSnapshots(
    Context context,
    TakeSnapshot takeSnapshot,
    VmConnector connector,
    Definitions definitions,
    TakeLiveSnapshot takeLive) {

  /// Takes a snapshot to back a clone of the disk's current state, and returns its name.
  public String takeForClone(ResolvedDisk found, String clone) throws IOException {
    String name = AutomaticNames.forClone(clone, now(), each -> isTaken(found, each));
    take(found, name, PendingRemark.takenBy(RemarkRow.Origin.CLONE));
    return name;
  }

  /// Takes a temporary snapshot, which the caller reads and then deletes, and returns its name.
  public String takeToRead(ResolvedDisk found) throws IOException {
    String name = AutomaticNames.forReading(now(), each -> isTaken(found, each));
    take(found, name, PendingRemark.takenBy(RemarkRow.Origin.READ));
    return name;
  }

  private Instant now() {
    return context.config().clock().instant();
  }

  private boolean isTaken(ResolvedDisk found, String name) {
    return context.read(tx -> tx.snapshot(found.disk().id(), name)).isPresent();
  }

  /// @param name an unused snapshot name
  public void take(ResolvedDisk found, String name, PendingRemark remark) throws IOException {
    definitions.requireReachable(List.of(found));
    definitions.requireNoPausedGuest(List.of(found));
    definitions.drift().requireNone(found);
    new NextStartGuard(context, connector)
        .requireForSnapshot(List.of(found), remark.isUnattended());
    try {
      takeSnapshot.take(found, name, remark);
    } catch (ImageInUseException e) {
      Path file = found.poolDir().file(Layers.active(context, found.disk()));
      try (VmSession session = connector.search().holding(file, e)) {
        LiveDisk disk = LiveDisk.of(context, session, found);
        takeLive.takeOne(session, disk, name, remark);
      }
    }
  }
}
