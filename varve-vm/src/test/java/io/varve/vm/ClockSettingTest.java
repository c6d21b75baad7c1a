// SPDX-License-Identifier: Apache-2.0
package io.varve.vm;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.vm.VmException;
import java.time.Instant;
import java.time.InstantSource;
import org.junit.jupiter.api.Test;

class ClockSettingTest {
  private static final Instant NOW = Instant.parse("2026-01-01T12:00:00Z");

  /// An agent that reports an error for each change.
  private static final class FailingAgent implements ClockSetting.Agent {
    private final boolean sets;
    private Instant clock = NOW.minusSeconds(60);

    FailingAgent(boolean sets) {
      this.sets = sets;
    }

    @Override
    public Instant read() {
      return clock;
    }

    @Override
    public void set(Instant time) throws VmException {
      clock = sets ? time : clock;
      throw new VmException("no hwclock", "");
    }
  }

  @Test
  void anErrorAfterTheClockWasSetIsIgnored() throws VmException {
    FailingAgent agent = new FailingAgent(true);

    ClockSetting.run(agent, InstantSource.fixed(NOW));

    assertThat(agent.read()).isEqualTo(NOW);
  }

  @Test
  void aClockThatStaysBehindIsAnError() {
    assertThatThrownBy(() -> ClockSetting.run(new FailingAgent(false), InstantSource.fixed(NOW)))
        .hasMessageContaining("no hwclock");
  }
}
