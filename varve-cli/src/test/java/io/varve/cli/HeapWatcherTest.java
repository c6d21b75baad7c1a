// SPDX-License-Identifier: Apache-2.0
package io.varve.cli;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class HeapWatcherTest {
  private long usedMib;
  private int collections;

  /// Each round leaves 1 MiB of garbage.
  @ParameterizedTest
  @CsvSource({"20, 100, 120, 0", "200, 10000, 330, 80", "4000, 10000, 5010, 11"})
  void garbageIsBoundedWithFewCollections(long liveMib, int rounds, long peakMib, int most) {
    usedMib = liveMib;
    HeapWatcher watcher =
        new HeapWatcher(
            () -> usedMib << 20,
            () -> {
              usedMib = liveMib;
              collections++;
            });

    for (int round = 0; round < rounds; round++) {
      assertThat(++usedMib).isLessThanOrEqualTo(peakMib);
      watcher.check();
    }

    assertThat(collections).isLessThanOrEqualTo(most);
  }
}
