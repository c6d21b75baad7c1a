// SPDX-License-Identifier: Apache-2.0
package io.varve.server.takeover;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.host.HostTakenOver;
import io.varve.api.host.TakeOverHost;
import java.util.List;
import java.util.Objects;
import org.junit.jupiter.api.Test;

class TakeoverResultTest {
  private static boolean isComplete(boolean defined, String problem, boolean restart) {
    HostTakenOver.Vm vm = new HostTakenOver.Vm("web", defined, false, problem, null);
    return Objects.isNull(
        new HostTakenOver("h1", "h2", List.of(), List.of(), List.of(vm))
            .failedPart(new TakeOverHost("h1", restart, List.of(), null)));
  }

  @Test
  void aLibvirtVmThatWasNotDefinedFailsTheTakeover() {
    assertThat(isComplete(true, null, false)).isTrue();
    assertThat(isComplete(false, "h2 cannot define it", false)).isFalse();
  }

  @Test
  void aVmWithoutADefinitionFailsOnlyARestart() {
    assertThat(isComplete(false, HostTakenOver.NO_DEFINITION, false)).isTrue();
    assertThat(isComplete(false, HostTakenOver.NO_DEFINITION, true)).isFalse();
  }
}
