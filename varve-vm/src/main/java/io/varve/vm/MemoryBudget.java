// SPDX-License-Identifier: Apache-2.0
package io.varve.vm;

import io.varve.engine.vm.VmException;
import java.io.File;
import java.nio.file.Path;
import java.time.Duration;

/// Bounds the file to which a running guest's memory is saved. QEMU appends each page again after
/// the guest has changed it, so the save of a busy guest never ends. After a pause, QEMU completes
/// its current pass and makes one more, which takes up to twice the guest's RAM. A guest that is
/// paused before the save begins takes one pass.
///
/// @param ram the size of the guest's memory
/// @param reserve the free bytes that the save must leave on the file system
public record MemoryBudget(Path file, long ram, long reserve) {
  /// How often a driver must [#check].
  public static final Duration INTERVAL = Duration.ofMillis(10);

  /// What QEMU may write until a cancellation takes effect.
  private static final long CANCEL_MARGIN = 32L << 20;

  /// The same for a pause, plus the state of the devices.
  private static final long PAUSE_MARGIN = 192L << 20;

  public enum Action {
    CONTINUE,
    PAUSE,
    CANCEL
  }

  /// @param written the bytes saved so far; 0 before the save
  public Action check(long written) {
    File folder = file.toAbsolutePath().resolveSibling("").toFile();
    // Some file systems do not report their size.
    long usable = folder.getTotalSpace() == 0 ? Long.MAX_VALUE : folder.getUsableSpace() - reserve;
    if (usable < CANCEL_MARGIN) {
      return Action.CANCEL;
    }
    return written > ram + ram / 2 || usable < 2 * ram + PAUSE_MARGIN
        ? Action.PAUSE
        : Action.CONTINUE;
  }

  /// The failure after [Action#CANCEL].
  public VmException exhausted() {
    return new VmException(
        "no space left in the pool for the VM's memory", "Free some space, or omit --memory.");
  }
}
