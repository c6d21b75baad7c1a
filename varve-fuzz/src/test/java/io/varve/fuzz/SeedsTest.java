// SPDX-License-Identifier: Apache-2.0
package io.varve.fuzz;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/// A seed that its parser refuses would leave the fuzzer at the first check.
class SeedsTest {
  @TempDir Path directory;

  static Stream<String> targets() {
    return Targets.ALL.keySet().stream().sorted();
  }

  @ParameterizedTest
  @MethodSource("targets")
  void acceptsTheValidSeedsAndRefusesTheOthers(String target) throws IOException {
    try (Harness harness = new Harness(Targets.ALL.get(target), directory)) {
      List<Seed> seeds = harness.seeds();
      assertThat(seeds).anyMatch(Seed::valid);
      for (Seed seed : seeds) {
        List<Exception> refusals = harness.run(seed.input());
        assertThat(refusals.isEmpty())
            .as("%s/%s is accepted; refusals: %s", target, seed.name(), refusals)
            .isEqualTo(seed.valid());
      }
    }
  }
}
