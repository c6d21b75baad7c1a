// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore.live;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.engine.ProblemCode;
import io.varve.engine.VarveException;
import io.varve.engine.internal.store.host.LocalHost;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.recovery.Restores;
import io.varve.engine.replica.ReplicaReader;
import java.io.IOException;
import java.util.List;
import java.util.UUID;

/// Keeps the snapshot that backs the [RestoreOverlays] from being deleted at its source. The hold
/// outlasts the restore's process, because the guest's writes do.
public record SourceHold(Context context, PoolDirectory poolDir, String vm) {
  private UUID id() {
    return UUID.nameUUIDFromBytes((poolDir.row().id() + "/" + vm).getBytes(UTF_8));
  }

  /// A source that cannot be held only gets a warning: it may be the last copy of the VM.
  public void take(ReplicaReader source, List<Restores.Disk> disks) throws IOException {
    takeSnapshots(source, disks.stream().map(Restores.Disk::snapshot).toList());
  }

  /// See [#take].
  public void takeSnapshots(ReplicaReader source, List<UUID> snapshots) throws IOException {
    String description = "%s on %s".formatted(vm, LocalHost.of(context.config().home()).name());
    try {
      snapshots.forEach(snapshot -> source.hold(snapshot, id(), description));
    } catch (VarveException e) {
      if (e.code() == ProblemCode.SNAPSHOT_NOT_FOUND) {
        throw e;
      }
      warn(
          "the snapshot is not held at its source: "
              + e.reason()
              + ". If it is deleted before the restore has finished, the guest's writes are lost. "
              + e.cure());
    }
  }

  /// A broken connection is left to the caller, who retries.
  public void release(ReplicaReader source) {
    try {
      source.release(id());
    } catch (VarveException e) {
      if (e.code() == ProblemCode.IO_ERROR) {
        throw e;
      }
      warnHeld(e);
    }
  }

  /// An abort must also work if the source is gone.
  public void abandon(Restores.Transport transport) {
    try (ReplicaReader source = transport.connect()) {
      source.release(id());
    } catch (IOException | VarveException e) {
      warnHeld(Problems.of(e));
    }
  }

  private void warnHeld(VarveException cause) {
    warn(
        "the source may still hold the snapshot of this restore: "
            + cause.reason()
            + ". Release it there with varve snapshot release, or in a repository with restic"
            + " forget.");
  }

  private void warn(String text) {
    context.config().progress().warning(text.strip());
  }
}
