// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal;

import io.varve.engine.internal.journal.JournaledOperation;
import java.util.List;

/// The operations among an engine's components whose intents the journal recovers.
final class RecoverableOperations {
  private RecoverableOperations() {}

  static List<JournaledOperation> of(EngineComponents parts) {
    return List.of(
        parts.takeLive(),
        parts.revertLive(),
        parts.coldRevert(),
        parts.deleteDisk(),
        parts.cloneLinked(),
        parts.makeDisk(),
        parts.importTree(),
        parts.register(),
        parts.unregister(),
        parts.resize(),
        parts.compute(),
        parts.takeInside(),
        parts.deleteInside(),
        parts.revertInside(),
        parts.loadInside(),
        parts.restartInside(),
        parts.receive(),
        parts.receiveInside(),
        parts.label(),
        parts.undelete(),
        parts.withdraw(),
        parts.restore(),
        parts.adopt(),
        parts.rename(),
        parts.promote(),
        parts.cloneVm());
  }
}
