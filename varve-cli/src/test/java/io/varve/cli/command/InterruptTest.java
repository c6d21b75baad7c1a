// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class InterruptTest {
  @Test
  void aJobResumesAndACopyRestarts() {
    assertThat(Interrupt.fate("merge", false)).endsWith("Resume the job with: varve job run");
    assertThat(Interrupt.fate("import", true))
        .isEqualTo("Its partial output was removed; run it again.");
  }
}
