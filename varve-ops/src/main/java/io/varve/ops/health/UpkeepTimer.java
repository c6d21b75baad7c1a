// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.health;

import io.varve.ops.io.SystemdUnit;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;

/// What systemd can do for the work that waits in a home. Tests replace it.
interface UpkeepTimer {
  enum State {
    /// No systemd timer serves the home, but cron may.
    ABSENT,
    STOPPED,
    RUNNING
  }

  static UpkeepTimer of(Path home) {
    return new Systemd(home);
  }

  State state() throws IOException;

  /// Enables and starts the timer, and returns true if that succeeds.
  boolean enable() throws IOException;

  /// Starts a service that runs only these jobs, and returns true if that succeeds.
  boolean runAlone(List<UUID> jobs) throws IOException;

  /// The timer of the package.
  record Systemd(Path home) implements UpkeepTimer {
    @Override
    public State state() throws IOException {
      SystemdUnit timer = SystemdUnit.UPKEEP_TIMER;
      if (!timer.mayExistFor(home)) {
        return State.ABSENT;
      }
      if (timer.systemctl("is-active")) {
        return State.RUNNING;
      }
      return timer.existsFor(home) ? State.STOPPED : State.ABSENT;
    }

    @Override
    public boolean enable() throws IOException {
      return SystemdUnit.UPKEEP_TIMER.systemctl("--no-ask-password", "enable", "--now");
    }

    @Override
    public boolean runAlone(List<UUID> jobs) throws IOException {
      List<String> arguments = new ArrayList<>(List.of("job", "run"));
      jobs.forEach(job -> arguments.add(job.toString()));
      return SystemdUnit.startTransient("Varve jobs", arguments);
    }
  }
}
