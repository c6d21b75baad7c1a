// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class SuiteTest {
  @Test
  void thePartsTogetherSampleEveryCaseAndNoneIsEmpty() {
    for (int size = 1; size < 8; size++) {
      List<Integer> cases = IntStream.range(0, size).boxed().toList();
      Set<Integer> sampled = new HashSet<>();
      for (int part = 0; part < Suite.PARTS; part++) {
        List<Integer> sample = Suite.sample(cases, part).toList();
        assertThat(sample).hasSizeBetween(1, Math.ceilDiv(size, 3));
        sampled.addAll(sample);
      }
      assertThat(sampled).containsAll(cases);
    }
  }

  @Test
  void continuousIntegrationReachesEveryPartWithEveryRotation() {
    assertThat(Path.of("../.ci/run"))
        .content()
        .contains("$commit %% %d)".formatted(Rotated.GROUPS * Suite.PARTS));
  }
}
