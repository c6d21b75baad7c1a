// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.Pause;
import io.varve.engine.internal.access.machine.GuestMarker;
import io.varve.engine.vm.Watchdog;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;

/// What the [Watchdog] of a group runs: it resumes and thaws the guests whose markers are set.
public final class GuestWatchdog {
  private static final Duration RETRY_INTERVAL = Duration.ofSeconds(1);
  private static final int ATTEMPTS = 120;

  private GuestWatchdog() {}

  /// @param args the folder of the markers
  public static void main(String[] args) throws IOException {
    Path folder = Path.of(args[0]);
    for (int i = 0; i < ATTEMPTS; i++) {
      GuestMarker.releaseAll(folder);
      if (!GuestMarker.isAnyAbandoned(folder)) {
        break;
      }
      Pause.REAL.pause(RETRY_INTERVAL);
    }
    // A call to a hypervisor that does not answer may still have a thread.
    System.exit(0);
  }
}
