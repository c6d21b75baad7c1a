// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.text;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import org.junit.jupiter.api.Test;

class ProgressLineTest {
  @Test
  void saysHowFarHowFastAndHowLong() {
    assertThat(ProgressLine.figures(1 << 30, 3L << 30, 1 << 30, Duration.ofSeconds(2)))
        .isEqualTo("   33%  1 GiB of 3 GiB  512 MiB/s  about 4.0 s left");
  }

  @Test
  void saysAHundredOnlyWhenAllIsDone() {
    assertThat(ProgressLine.figures(999_999, 1_000_000, 999_999, Duration.ofSeconds(1)))
        .contains(" 99%");
    assertThat(ProgressLine.figures(1_000_000, 1_000_000, 1_000_000, Duration.ofSeconds(1)))
        .contains("100%")
        .doesNotContain("left");
  }

  @Test
  void doesWithoutATotal() {
    assertThat(ProgressLine.figures(2048, 0, 2048, Duration.ofSeconds(1)))
        .isEqualTo("  2 KiB  2 KiB/s");
  }

  @Test
  void staysSilentForShortWork() {
    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    try (ProgressLine line =
        new ProgressLine(new PrintStream(bytes, true, StandardCharsets.UTF_8), "x", 80)) {
      line.show(1, 2);
    }
    assertThat(bytes.size()).isZero();
  }

  /// What went on in a second line would stay there.
  @Test
  void fitsOneLineOfTheTerminal() throws InterruptedException {
    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    try (ProgressLine line =
        new ProgressLine(
            new PrintStream(bytes, true, StandardCharsets.UTF_8),
            "checking " + "x".repeat(80),
            80)) {
      Thread.sleep(410);
      line.show(1L << 30, 3L << 30);
    }
    assertThat(bytes.toString(StandardCharsets.UTF_8).split("\r"))
        .anyMatch(line -> line.startsWith("checking xxx") && line.contains("...   33%  1 GiB of"))
        .allMatch(line -> line.length() <= 79);
  }
}
