// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.schedule;

import io.varve.engine.model.UpkeepEvent;
import io.varve.ops.OperationContext;
import java.io.IOException;
import java.util.function.Consumer;

/// A step of another feature that may add schedules, and so runs before them.
public interface UpkeepPreparation {
  UpkeepPreparation NONE = (_, _, _) -> {};

  void run(OperationContext context, boolean dryRun, Consumer<UpkeepEvent> events)
      throws IOException;
}
