// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import java.util.function.LongSupplier;

/// Lets requests gather while the client works on the replies to others.
///
/// A client that keeps many requests under way sends them one by one, and a server that wakes up
/// for each spends more on that than on the disk. So it rests for as short as the system can, some
/// 60 µs, where that brings many requests at once. A trial now and then shows whether it does.
///
/// **Threads.** One.
final class Rest {
  /// Requests that a rest has to bring. With fewer under way, the client would wait for the server.
  private static final int MANY = 5;

  /// Requests between two trials. The number doubles with each trial that fails.
  private static final int SOONEST_TRIAL = 16;

  private static final int LATEST_TRIAL = 1024;

  /// Nanoseconds. Where a request takes longer, as a write to a new cluster does, the next ones
  /// gather without a rest.
  private static final long LONGEST_REQUEST = 10_000;

  private final Runnable pause;
  private final LongSupplier nanoClock;
  private boolean rests;
  private long before;
  private long end;
  private int betweenTrials = LATEST_TRIAL;

  Rest(Runnable pause, LongSupplier nanoClock) {
    this.pause = pause;
    this.nanoClock = nanoClock;
  }

  /// All that has arrived is answered.
  ///
  /// @param served requests so far
  void beforeWaiting(long served) {
    long group = served - before;
    if (rests) {
      rests = group >= MANY && nanoClock.getAsLong() - end < group * LONGEST_REQUEST;
      betweenTrials =
          Math.clamp(rests ? betweenTrials / 2 : betweenTrials * 2, SOONEST_TRIAL, LATEST_TRIAL);
    } else {
      rests = group >= betweenTrials;
    }
    if (rests) {
      before = served;
      pause.run();
      end = nanoClock.getAsLong();
    }
  }
}
