// SPDX-License-Identifier: Apache-2.0
package io.varve.server.migration;

import static io.varve.engine.vm.GuestPhase.DEPARTED;
import static io.varve.engine.vm.GuestPhase.INCOMING;
import static io.varve.engine.vm.GuestPhase.MIGRATING;
import static io.varve.engine.vm.GuestPhase.OFF;
import static io.varve.engine.vm.GuestPhase.PAUSED;
import static io.varve.engine.vm.GuestPhase.RUNNING;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.shared.Host;
import io.varve.engine.shared.Migration;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.Test;

class OutcomeTest {
  private static final Host HOST = new Host(new UUID(0, 1), "h");
  private static final Migration MANAGED = migration(Migration.Mode.MANAGED, false);
  private static final Migration OBSERVED = migration(Migration.Mode.OBSERVED, false);

  private static Migration migration(Migration.Mode mode, boolean arrived) {
    return new Migration(new UUID(0, 2), "vm", HOST, HOST, mode, null, arrived, List.of());
  }

  @Test
  void ifBothHostsRunTheGuestTheOneThatWroteWins() {
    assertThat(Outcome.of(MANAGED, RUNNING, RUNNING)).isEqualTo(Outcome.ABORT);
    assertThat(Outcome.of(migration(Migration.Mode.MANAGED, true), RUNNING, RUNNING))
        .isEqualTo(Outcome.FINISH);
  }

  @Test
  void aGuestThatMayBeOnAnUnreachableTargetIsNotGivenUp() {
    assertThat(Outcome.of(MANAGED, OFF, null)).isEqualTo(Outcome.WAIT);
    assertThat(Outcome.of(MANAGED, PAUSED, null)).isEqualTo(Outcome.WAIT);
    assertThat(Outcome.of(MANAGED, RUNNING, null)).isEqualTo(Outcome.ABORT);
  }

  @Test
  void anotherProgramGetsTimeToStartItsTransfer() {
    assertThat(Outcome.of(OBSERVED, RUNNING, INCOMING)).isEqualTo(Outcome.WAIT);
    assertThat(Outcome.of(OBSERVED, MIGRATING, OFF)).isEqualTo(Outcome.WAIT);
    assertThat(Outcome.of(OBSERVED, RUNNING, OFF)).isEqualTo(Outcome.ABORT);
    assertThat(Outcome.of(OBSERVED, DEPARTED, PAUSED)).isEqualTo(Outcome.FINISH);
  }
}
