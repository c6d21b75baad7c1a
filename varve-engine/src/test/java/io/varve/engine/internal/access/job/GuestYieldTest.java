// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.job;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.EngineConfig;
import io.varve.engine.ProgressListener;
import io.varve.engine.internal.store.metadata.MemoryCatalog;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class GuestYieldTest {
  private long now;
  private long busyNanos = Long.MAX_VALUE / 2;
  private double guestsInFlight;
  private long pausedMillis;
  private final List<String> warnings = new ArrayList<>();
  private final EngineConfig config =
      EngineConfig.of(Path.of("home"), new MemoryCatalog())
          .withClock(() -> Instant.ofEpochMilli(now))
          .withPause(time -> {
            pausedMillis += time.toMillis();
            pass(time.toMillis());
          })
          .withProgress(
              new ProgressListener() {
                @Override
                public void progress(String phase, long doneBytes, long totalBytes) {}

                @Override
                public void warning(String message) {
                  warnings.add(message);
                }
              });

  private void pass(long millis) {
    now += millis;
    busyNanos += Math.round(millis * 1e6 * guestsInFlight);
  }

  /// The pauses during 1.1 seconds of work, of which the first slice only measures.
  private long pausesOf(GuestYield.Guests guests) {
    pausedMillis = 0;
    GuestYield yielding = new GuestYield(config, guests);
    for (int i = 0; i < 110; i++) {
      pass(10);
      yielding.pauseIfDue();
    }
    return pausedMillis;
  }

  private long pausesBeside(double inFlight) {
    guestsInFlight = inFlight;
    return pausesOf(() -> Map.of("disk", busyNanos));
  }

  @Test
  void thePausesFollowTheLoadOfTheGuests() {
    assertThat(pausesBeside(0)).isZero();
    assertThat(pausesBeside(0.1)).isEqualTo(300);
    assertThat(pausesBeside(1)).isEqualTo(3000);
  }

  @Test
  void theWorkIsNeverStarved() {
    assertThat(pausesBeside(64)).isEqualTo(3000);
  }

  @Test
  void aServerThatDoesNotAnswerIsReportedAndNotAskedAgain() {
    long pauses =
        pausesOf(() -> {
          throw new IOException("no answer");
        });
    assertThat(pauses).isZero();
    assertThat(warnings).containsExactly("continuing without yielding to guests: no answer");
  }
}
