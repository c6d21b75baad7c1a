// SPDX-License-Identifier: Apache-2.0
package io.varve.vm;

import io.varve.engine.vm.NoAnswerException;
import io.varve.engine.vm.VmException;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;

/// Sets a guest's clock, and reads it back. The agent's answer proves little: it reports an error
/// after it has set the clock if the guest lacks `hwclock`, and a slow request sets an old time.
public final class ClockSetting {
  /// The guest agent's commands.
  public interface Agent {
    Instant read() throws VmException;

    void set(Instant time) throws VmException;
  }

  private static final Duration TOLERANCE = Duration.ofSeconds(2);
  private static final int ATTEMPTS = 2;

  private ClockSetting() {}

  /// @throws VmException if the clock still differs, or cannot be read
  public static void run(Agent agent, InstantSource host) throws VmException {
    VmException failure = new VmException("the guest did not keep the new time", "");
    for (int i = 0; i < ATTEMPTS; i++) {
      try {
        agent.set(host.instant());
      } catch (NoAnswerException e) {
        throw e;
      } catch (VmException e) {
        failure = e;
      }
      Instant earliest = host.instant().minus(TOLERANCE);
      Instant guest = agent.read();
      if (guest.isAfter(earliest) && guest.isBefore(host.instant().plus(TOLERANCE))) {
        return;
      }
    }
    throw failure;
  }
}
