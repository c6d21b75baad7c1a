// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class VmStandstillTest {
  @Test
  void thePauseFollowsFromTheSizeOfTheMemory() {
    assertThat(VmStandstill.line("shop", "4.0 GiB", 4L << 30))
        .isEqualTo(
            "the guest of shop is paused while its memory is copied: at most 4.0 GiB, about 20.5 s"
                + " at 200 MiB/s");
  }
}
