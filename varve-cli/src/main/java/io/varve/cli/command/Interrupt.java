// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.Terminal;
import java.util.Set;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/// Handles Ctrl-C during a long operation and prints what happens to it.
///
/// A copy is cancelled and its partial output removed. A job keeps its progress, and its next run
/// resumes it.
final class Interrupt implements AutoCloseable {
  private static final Set<String> JOBS = Set.of("merge", "flatten", "reclaim");

  /// Phases that need no cleanup: they only read, or they resume on their own.
  private static final Set<String> LEFT_ALONE =
      Set.of("send", "receive", "apply", "checksum", "checksum of base", "check");

  /// The prefix of a check phase; the file name follows.
  static final String CHECKING = "checking ";

  private static final int SECONDS = 10;

  private static volatile boolean stopping;

  private final Terminal terminal;
  private final CountDownLatch ended = new CountDownLatch(1);
  private @Nullable Thread hook;
  private volatile String phase = "";

  Interrupt(Terminal terminal) {
    this.terminal = terminal;
  }

  /// True once shutdown has begun. Errors after that are caused by it and are not printed.
  static boolean stopping() {
    return stopping;
  }

  /// Records the current phase. May be called from any thread, one at a time.
  ///
  /// @throws CancellationException if the program is being stopped
  void at(String phase) {
    if (LEFT_ALONE.contains(phase) || phase.startsWith(CHECKING)) {
      return;
    }
    this.phase = phase;
    if (hook == null && terminal.tty().err()) {
      hook = new Thread(this::stop);
      Runtime.getRuntime().addShutdownHook(hook);
    }
    if (stopping && !JOBS.contains(phase)) {
      throw new CancellationException();
    }
  }

  private void stop() {
    stopping = true;
    boolean inOrder = false;
    try {
      inOrder = !JOBS.contains(phase) && ended.await(SECONDS, TimeUnit.SECONDS);
    } catch (InterruptedException _) {
      Thread.currentThread().interrupt();
    }
    terminal.err().println();
    terminal.err().println("varve: interrupted. " + fate(phase, inOrder));
  }

  /// Describes what happens to interrupted work.
  ///
  /// @param inOrder true if its cleanup has finished
  static String fate(String phase, boolean inOrder) {
    if (JOBS.contains(phase)) {
      return "Resume the job with: varve job run";
    }
    return inOrder
        ? "Its partial output was removed; run it again."
        : "The next command on the disk cleans up; run it again.";
  }

  @Override
  public void close() {
    ended.countDown();
    if (hook != null && !stopping) {
      try {
        Runtime.getRuntime().removeShutdownHook(hook);
      } catch (IllegalStateException _) {
        // The JVM is shutting down, so the hook runs.
      }
      hook = null;
    }
  }
}
