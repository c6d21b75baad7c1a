// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.dispatch;

import io.varve.ops.Handlers;
import io.varve.ops.export.ExportHandlers;
import io.varve.ops.job.JobHandlers;
import io.varve.ops.snapshot.SnapshotHandlers;

/// The packages of handlers. Each is loaded on first use, so a command loads only its own.
enum Feature {
  JOB,
  EXPORT,
  SNAPSHOT;

  void register(Handlers handlers) {
    switch (this) {
      case JOB -> JobHandlers.register(handlers);
      case EXPORT -> ExportHandlers.register(handlers);
      case SNAPSHOT -> SnapshotHandlers.register(handlers);
    }
  }
}
