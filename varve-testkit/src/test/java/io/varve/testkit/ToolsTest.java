// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.util.List;
import org.junit.jupiter.api.Test;

class ToolsTest {
  /// Every Debian has perl, and no test needs it.
  @Test
  void aBasicTestFindsOnlyTheListedTools() throws IOException {
    assumeTrue(System.getProperty(Tools.BASIC_ONLY) != null, "only ./varve test sets the PATH");

    assertThat(Tools.require("sfdisk")).isExecutable();
    assertThat(ToolRun.of(List.of("sh", "-c", "perl -v")).exit()).isEqualTo(127);
    assertThatThrownBy(() -> ToolRun.of(List.of("perl", "-v"))).isInstanceOf(IOException.class);
    assertThatThrownBy(() -> Tools.require("perl"))
        .isInstanceOf(AssertionError.class)
        .hasMessageContaining("dev/test-tools.tsv");
  }
}
