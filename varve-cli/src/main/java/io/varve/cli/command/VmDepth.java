// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.disk.ChainStatus;
import io.varve.api.disk.DiskOperations;
import io.varve.api.disk.ShowChain;
import io.varve.engine.DiskAddress;

/// Prints the advice for a deep backing chain on standard error.
final class VmDepth {
  private VmDepth() {}

  /// For a disk of a VM.
  static void note(Session session, DiskAddress disk) {
    if (!session.json()) {
      note(
          session,
          session.call(
              DiskOperations.SHOW_CHAIN, new ShowChain(disk.pool(), disk.disk(), null, true)));
    }
  }

  static void note(Session session, ChainStatus chain) {
    if (chain.advice() != null) {
      session.note("note: " + chain.advice());
    }
  }
}
