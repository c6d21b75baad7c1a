// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.Terminal;
import java.util.Set;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/// Ends long work in order when a person stops it by Ctrl-C, and tells what becomes of it.
///
/// A copy is cancelled, which takes away what was written of it. A job is left as it stands: the
/// next run goes on there.
final class Interrupt implements AutoCloseable {
  private static final Set<String> JOBS = Set.of("merge", "flatten", "reclaim");

  /// Phases that only read, and copies elsewhere, which go on by themselves where they stopped.
  private static final Set<String> LEFT_ALONE =
      Set.of("send", "receive", "apply", "checksum", "checksum of base", "check");

  /// Begins the phase of a check, which the name of the file follows.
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

  /// True from the moment that the program is being stopped: errors that follow from it are none.
  static boolean stopping() {
    return stopping;
  }

  /// Says what is being done. May be called from any thread, one at a time.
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
    terminal.err().println("varve: stopped. " + fate(phase, inOrder));
  }

  /// What becomes of work that was stopped.
  ///
  /// @param inOrder true if it has cleared away what it had made
  static String fate(String phase, boolean inOrder) {
    if (JOBS.contains(phase)) {
      return "What is left of the job goes on with: varve job run";
    }
    return inOrder
        ? "Nothing is left of it; begin again."
        : "The next command on the disk clears away what is left; begin again.";
  }

  @Override
  public void close() {
    ended.countDown();
    if (hook != null && !stopping) {
      try {
        Runtime.getRuntime().removeShutdownHook(hook);
      } catch (IllegalStateException _) {
        // The program is being stopped: the hook runs.
      }
      hook = null;
    }
  }
}
