// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

import org.jspecify.annotations.Nullable;

/// How the schedule of a VM shares its history with the VM's destinations.
///
/// @param destKeep the retention at the destinations. As in a [Schedule], [Keep#NONE] deletes
///   nothing. Null if each destination has its own rule
/// @param offload retained snapshots wait for a destination, and then leave the VM as libvirt's
///   limit on layers requires
/// @param away how long the destinations may be away
public record HistoryPolicy(@Nullable Keep destKeep, boolean offload, AwayLimits away) {
  public static final HistoryPolicy NONE = new HistoryPolicy(null, false);

  /// The layers that an offloading VM leaves free: one for the next scheduled snapshot, one for a
  /// refresh of its chain, and two for manual snapshots.
  public static final int SPARE_LAYERS = 4;

  /// The same if more would cost a snapshot that no destination has.
  public static final int MIN_SPARE_LAYERS = 2;

  /// No destination may be away.
  public HistoryPolicy(@Nullable Keep destKeep, boolean offload) {
    this(destKeep, offload, AwayLimits.NONE);
  }

  /// [#destKeep] if it deletes anything, otherwise null.
  public @Nullable Keep limit() {
    return destKeep == null || destKeep.isNone() ? null : destKeep;
  }
}
