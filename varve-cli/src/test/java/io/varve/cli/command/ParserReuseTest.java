// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.cli.Terminal;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class ParserReuseTest {
  private static boolean isSafe(String verb) {
    return ParserReuse.isSafe(
        CommandTree.commandLine(new Root(Terminal.system()), verb.split(" ", -1)));
  }

  @ParameterizedTest
  @ValueSource(strings = {"snapshot create", "clone fast", "vm snapshot"})
  void theVerbsThatTakeMillisecondsKeepTheirParser(String verb) {
    assertThat(isSafe(verb)).isTrue();
  }

  /// The last one has such a field in a mixin.
  @ParameterizedTest
  @ValueSource(strings = {"disk send", "upkeep", "vm delete", "snapshot delete"})
  void aCommandThatKeepsResultsInItsFieldsRunsOnce(String verb) {
    assertThat(isSafe(verb)).isFalse();
  }
}
