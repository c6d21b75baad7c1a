// SPDX-License-Identifier: Apache-2.0
package io.varve.vm;

import io.varve.engine.vm.VmException;
import io.varve.engine.vm.Watchdog;
import java.io.IOException;

/// A [Watchdog] for the duration of a live save. A hypervisor continues the save after its client
/// has died, and nothing would enforce the [MemoryBudget] then.
public final class SaveWatchdog implements AutoCloseable {
  private static final System.Logger LOGGER = System.getLogger("io.varve.vm");

  private final Watchdog watchdog;

  /// @param cancel a main class that cancels the save
  public SaveWatchdog(Class<?> cancel, String... arguments) throws VmException {
    try {
      watchdog = new Watchdog(cancel, arguments);
    } catch (VmException e) {
      throw e;
    } catch (IOException e) {
      throw new VmException(
          "cannot start the watchdog of the save: " + e.getMessage(), "Install sh and setsid.", e);
    }
  }

  @Override
  public void close() {
    try (watchdog) {
      watchdog.dismiss();
    } catch (IOException e) {
      LOGGER.log(System.Logger.Level.WARNING, "the watchdog of the save has ended early", e);
    }
  }
}
