// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore.live;

import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Waits;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmFactory;
import java.io.Closeable;
import java.time.Duration;
import java.util.concurrent.CancellationException;

/// Resumes the guest of a live restore. QEMU pauses it if it finds the export gone, and may need
/// several requests to reconnect.
public final class DiskErrorWatch {
  private static final Duration INTERVAL = Duration.ofMillis(500);

  private DiskErrorWatch() {}

  /// @param factory only for this watch, because closing it makes the factory unusable
  public static Closeable start(Context context, VmFactory factory) {
    Thread watcher =
        Thread.ofPlatform().daemon().name("restore").start(() -> watch(context, factory));
    return watcher::interrupt;
  }

  private static void watch(Context context, VmFactory factory) {
    try {
      while (true) {
        try {
          factory.resumeAfterDiskError();
        } catch (VmException e) {
          if (!Thread.currentThread().isInterrupted()) {
            context.warn("a paused guest would not be resumed", e);
          }
        }
        Waits.pause(context.config(), INTERVAL);
      }
    } catch (CancellationException _) {
      // The copy has ended.
    }
  }
}
