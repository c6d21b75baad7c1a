// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit;

import java.time.Duration;
import java.util.concurrent.Callable;
import org.awaitility.Awaitility;
import org.awaitility.core.ConditionTimeoutException;
import org.awaitility.pollinterval.PollInterval;

/// Waits for a condition. An exception of the condition ends the wait. A timeout fails the test,
/// and records the [Evidence] while the fixtures are still running.
public final class Await {
  private static final Duration USUAL = Duration.ofMinutes(2);

  /// Notices a quick change at once, and spends little time on a costly condition.
  private static final PollInterval BACKOFF =
      (polls, _) -> Duration.ofMillis(Math.min(polls * 2L, 250));

  private Await() {}

  public static void until(String what, Callable<Boolean> condition) {
    until(what, USUAL, condition);
  }

  public static void until(String what, Duration timeout, Callable<Boolean> condition) {
    try {
      Awaitility.await()
          .pollInSameThread()
          .dontCatchUncaughtExceptions()
          .pollDelay(Duration.ZERO)
          .pollInterval(BACKOFF)
          .atMost(timeout)
          .until(condition);
    } catch (ConditionTimeoutException e) {
      throw Evidence.attach(
          new AssertionError("waited %d s for: %s".formatted(timeout.toSeconds(), what), e));
    }
  }
}
