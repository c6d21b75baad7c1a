// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import io.varve.engine.EngineConfig;
import java.util.UUID;

/// Draws ids from the engine's configured source.
final class Ids {
  private Ids() {}

  static UUID next(EngineConfig config) {
    // The caller's supplier need not be thread-safe.
    synchronized (config.ids()) {
      return config.ids().get();
    }
  }
}
