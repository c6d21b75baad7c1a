// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.engine.vm.VmException;
import io.varve.vm.ClockSetting;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.time.temporal.ChronoUnit;

/// The clock of a guest, through its agent's socket.
record GuestClock(GuestAgent agent) implements ClockSetting.Agent {
  private static final Duration LONGEST_STEP = Duration.ofSeconds(10);

  /// @param number see [GuestAgent#connect]
  static void setTo(Monitor monitor, long number, InstantSource host) throws VmException {
    Path socket =
        AgentSocket.find(monitor)
            .orElseThrow(() -> new VmException("the VM has no guest agent", ""));
    try (GuestAgent agent = GuestAgent.connect(socket, number, LONGEST_STEP)) {
      agent.awaitNumber(number, LONGEST_STEP);
      ClockSetting.run(new GuestClock(agent), host);
    }
  }

  @Override
  public Instant read() throws VmException {
    return Instant.EPOCH.plusNanos(
        agent.ask("guest-get-time", LONGEST_STEP).numberOrNone("return"));
  }

  @Override
  public void set(Instant time) throws VmException {
    agent.send("guest-set-time", Json.object("time", Instant.EPOCH.until(time, ChronoUnit.NANOS)));
    agent.await("guest-set-time", LONGEST_STEP);
  }
}
