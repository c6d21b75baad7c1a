// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import io.varve.engine.model.VmSnapshotSpec;
import java.nio.file.Path;
import java.time.Duration;
import org.jspecify.annotations.Nullable;

/// Options for switching a VM to new layers.
///
/// @param quiesce the guest agent flushes and freezes the file systems during the switch
/// @param memory a new file for the guest's memory at the instant of the switch; null to save none
/// @param freezeTimeout see [VmSnapshotSpec#freezeTimeout()]
/// @param whilePaused runs after the switch, before the guest has run again. A hypervisor pauses
///   the guest for it. Only for a VM with served disks, and never with `quiesce`
/// @param reserve the free bytes that saving the memory must leave on its file system
public record SwitchOrder(
    boolean quiesce,
    @Nullable Path memory,
    @Nullable Duration freezeTimeout,
    @Nullable Step whilePaused,
    long reserve) {
  public static final SwitchOrder PLAIN = new SwitchOrder(false, null);

  /// An action of another writer that must be atomic with the switch.
  @FunctionalInterface
  public interface Step {
    void run() throws VmException;
  }

  public SwitchOrder(boolean quiesce, @Nullable Path memory) {
    this(quiesce, memory, null);
  }

  public SwitchOrder(boolean quiesce, @Nullable Path memory, @Nullable Duration freezeTimeout) {
    this(quiesce, memory, freezeTimeout, null, 0);
  }

  /// The timeout for [Freeze#begin(Duration)].
  public Duration freezeTimeoutOrDefault() {
    return freezeTimeout == null ? VmSnapshotSpec.DEFAULT_FREEZE_TIMEOUT : freezeTimeout;
  }
}
