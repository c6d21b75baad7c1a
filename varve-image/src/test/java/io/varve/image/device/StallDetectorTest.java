// SPDX-License-Identifier: Apache-2.0
package io.varve.image.device;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class StallDetectorTest {
  private final StallDetector stalls = new StallDetector(100);

  @Test
  void isolatedStallsAndLongTransfersAreIgnored() {
    stalls.record(0, 1000, 0);
    stalls.record(50_000, 51_000, 0);
    assertThat(stalls.isBackingOff(51_001)).isFalse();
    stalls.record(52_000, 53_000, 4096);
    assertThat(stalls.isBackingOff(53_001)).isFalse();
  }

  @Test
  void repeatedStallsBackOffInProportion() {
    stalls.record(0, 1000, 0);
    stalls.record(1000, 2000, 0);
    assertThat(stalls.isBackingOff(21_999)).isTrue();
    assertThat(stalls.isBackingOff(22_000)).isFalse();
    stalls.record(22_000, 23_000, 0);
    assertThat(stalls.isBackingOff(23_001)).isTrue();
  }
}
