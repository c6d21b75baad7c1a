// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.engine.history.Revert;
import java.time.Instant;
import java.util.List;

/// The part of the [HostSettings] that decides which state a host restore selects, and that the
/// snapshots themselves do not record.
///
/// @param reverts of this VM
/// @param ungrouped the names of its snapshots that its group did not take at one instant
/// @param deleted the domains that were sent to this destination, and that the host no longer has
public record VmEvents(List<Revert> reverts, List<String> ungrouped, List<Deletion> deleted) {
  public static final VmEvents NONE = new VmEvents(List.of(), List.of(), List.of());

  /// The most entries of each list, so that the settings stay below their size limit.
  static final int MAX_ENTRIES = 64;

  /// @param domain its UUID
  /// @param at when its host first found it missing
  public record Deletion(String domain, Instant at) {}

  /// Keeps the last entries of each list.
  public VmEvents {
    reverts = last(reverts);
    ungrouped = last(ungrouped);
    deleted = last(deleted);
  }

  private static <T> List<T> last(List<T> all) {
    return List.copyOf(all.subList(Math.max(0, all.size() - MAX_ENTRIES), all.size()));
  }
}
