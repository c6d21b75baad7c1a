// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import java.io.Closeable;
import java.time.Duration;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;

/// Keeps the program from ending, at Ctrl-C or SIGTERM, while a guest is frozen or stands: it would
/// stay so. The operation goes on meanwhile, and is asked to be short.
final class ExitDelay implements Closeable {
  private static volatile boolean asked;

  private final CountDownLatch over = new CountDownLatch(1);
  private final Thread hook;

  ExitDelay(Duration longest) {
    hook = new Thread(() -> delay(longest), "waits for a VM");
    try {
      Runtime.getRuntime().addShutdownHook(hook);
    } catch (IllegalStateException _) {
      // The program ends already.
    }
  }

  private void delay(Duration longest) {
    asked = true;
    try {
      over.await(longest.toNanos(), TimeUnit.NANOSECONDS);
    } catch (InterruptedException _) {
      Thread.currentThread().interrupt();
    }
  }

  /// True if the program has been asked to end.
  static boolean isAsked() {
    return asked;
  }

  @Override
  public void close() {
    over.countDown();
    try {
      Runtime.getRuntime().removeShutdownHook(hook);
    } catch (IllegalStateException _) {
      // It runs, and ends now.
    }
  }
}
