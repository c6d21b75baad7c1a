// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.job;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.catalog.JobRow;
import io.varve.engine.internal.access.machine.DiskWriters;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.JobWaitException;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.OwnFiles;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.image.ImageInUseException;
import io.varve.image.storage.ImageUse;
import java.io.IOException;
import java.nio.file.Path;

/// Explains a conflict over an image lock if a server is its cause. No safety depends on this.
record LockConflicts(Context context, DiskWriters writers) {
  private static final String WRITES =
      ": image is in use: varve serve is writing to it for a client";

  /// Explains why a job could not lock a file, and what will end the wait.
  JobWaitException explain(PoolDirectory poolDir, JobRow job, ImageInUseException conflict) {
    try {
      if (isAttached(conflict)) {
        return JobWaitException.forServer(
            conflict.file()
                + WRITES
                + ". The server runs this job once the client has left, or the disk has another"
                + " snapshot");
      }
      Path file = conflict.file();
      String reason = Problems.reason(conflict);
      return file == null || ImageUse.of(file).written()
          ? new JobWaitException(reason)
          : explain(poolDir, job, JobWaitException.forReaders(reason));
    } catch (IOException _) {
      // The file has been deleted since.
      return new JobWaitException(Problems.reason(conflict));
    }
  }

  /// A server can run a job that its own readers block for other processes.
  JobWaitException explain(PoolDirectory poolDir, JobRow job, JobWaitException wait) {
    try {
      return wait.isForReaders() && writers.isOpenElsewhere(poolDir.row().id(), job.family())
          ? JobWaitException.forServer("varve serve has its layers open, and runs this job itself")
          : wait;
    } catch (IOException e) {
      wait.addSuppressed(e);
      return wait;
    }
  }

  /// @throws BusyException if the conflict is with a server that writes to the file
  void refuseIfAttached(ImageInUseException conflict) throws IOException {
    if (isAttached(conflict)) {
      throw new BusyException(
          ProblemCode.BUSY,
          conflict.file() + WRITES,
          "Shut the VM down or disconnect the NBD client, then try again. Leave the server"
              + " running.",
          conflict);
    }
  }

  private boolean isAttached(ImageInUseException conflict) throws IOException {
    Path file = conflict.file();
    ResolvedDisk disk = file == null ? null : new OwnFiles(context).disk(file);
    return disk != null
        && writers.rows().isWritten(disk.poolDir(), Layers.active(context, disk.disk()));
  }
}
