// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;

import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class EffortTest {
  @ParameterizedTest
  @CsvSource({"1, 9", "3, 3", "9, 1", "90, 1"})
  void theVariationsTogetherSampleEveryCaseAndNoneIsEmpty(int level, int step) {
    for (int size = 1; size < 20; size++) {
      List<Integer> cases = IntStream.range(0, size).boxed().toList();
      Set<Integer> sampled = new HashSet<>();
      for (int variation = 0; variation < step; variation++) {
        List<Integer> sample = Effort.sample(cases, level, variation).toList();
        assertThat(sample).hasSizeBetween(1, Math.ceilDiv(size, step));
        sampled.addAll(sample);
      }
      assertThat(sampled).containsAll(cases);
    }
  }

  @ParameterizedTest
  @CsvSource({"12, 1, 4", "12, 3, 12", "12, 9, 36", "1, 1, 1", "0, 9, 0"})
  void scalesRoundsInProportion(int rounds, int level, int expected) {
    assertThat(Effort.scale(rounds, level)).isEqualTo(expected);
  }

  @ParameterizedTest
  @ValueSource(strings = {"0", "-1", "high", "1.5"})
  void refusesALevelThatWouldRunNothing(String level) {
    assertThatIllegalArgumentException().isThrownBy(() -> Effort.parse(level));
  }

  @Test
  void samplesNothingOfNothing() {
    assertThat(Effort.sample(List.of(), Effort.BASIC, 5)).isEmpty();
  }
}
