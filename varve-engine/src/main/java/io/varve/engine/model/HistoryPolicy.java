// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

import org.jspecify.annotations.Nullable;

/// How the schedule of a VM shares its history with the VM's destinations.
///
/// @param destKeep the retention at the destinations. As in a [Schedule], [Keep#NONE] deletes
///   nothing. Null if each destination has its own rule
/// @param offload retained snapshots wait for a destination, and then leave the VM as libvirt's
///   limit on layers requires
public record HistoryPolicy(@Nullable Keep destKeep, boolean offload) {
  public static final HistoryPolicy NONE = new HistoryPolicy(null, false);

  /// The layers that an offloading VM leaves free: one for the next scheduled snapshot, one for a
  /// refresh of its chain, and two for manual snapshots.
  public static final int SPARE_LAYERS = 4;

  /// The same if more would cost a snapshot that no destination has.
  public static final int MIN_SPARE_LAYERS = 2;

  /// [#destKeep] if it deletes anything, otherwise null.
  public @Nullable Keep limit() {
    return destKeep == null || destKeep.isNone() ? null : destKeep;
  }
}
