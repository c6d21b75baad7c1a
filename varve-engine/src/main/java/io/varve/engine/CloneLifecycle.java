// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import io.varve.engine.model.VmCloneOutcome;
import io.varve.engine.model.VmCloneSpec;
import io.varve.engine.model.VmResetSpec;
import io.varve.engine.view.VmOrigin;
import io.varve.engine.view.VmResetOutcome;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.SortedMap;
import org.jspecify.annotations.Nullable;

/// Creates, starts, resets and expires the clones of VMs. Every method may be called from any
/// thread and throws [VarveException].
public interface CloneLifecycle {
  /// Like [Vms#clone], with more options.
  List<VmCloneOutcome> create(
      String vm, @Nullable String snapshot, List<String> names, VmCloneSpec spec);

  /// The origin of each VM that is a clone, by its name.
  SortedMap<String, VmOrigin> origins();

  /// Starts a libvirt VM, unless it is running. An unused exact copy whose original is running on
  /// the same network gets its links set down, and the [ProgressListener] gets a warning.
  void start(String vm);

  /// Waits until a running guest has a lease or its agent answers, and returns its IP addresses.
  ///
  /// @return empty if the guest answers and has none
  /// @throws RefusedException if the time passes or the VM stops
  List<String> awaitAddresses(String vm, Duration timeout);

  /// Returns the disks and the UEFI variables of a fast clone to its template's snapshot,
  /// atomically. A running guest is powered off and started again. The definition, the seed and the
  /// clone's own snapshots stay. After a crash the VM may be off.
  ///
  /// @throws RefusedException if that snapshot was deleted; nothing has changed
  VmResetOutcome reset(String vm, VmResetSpec spec);

  /// Changes when a clone expires.
  ///
  /// @param time null for never, which is final
  /// @throws RefusedException if it has no expiry
  void setExpiry(String vm, @Nullable Instant time);
}
