// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.replication.source;

import io.varve.engine.DiskAddress;
import io.varve.engine.history.Chronology;
import io.varve.engine.history.Timestamps;
import io.varve.engine.internal.protection.schedule.EngineServices;
import io.varve.engine.model.SnapshotView;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The snapshots of a source disk. Those that exist only to undo a revert are left out, as if they
/// had been deleted.
///
/// @param all its own snapshots, on every branch
/// @param current the one that the disk is backed by; null if that is none of its own
/// @param skipped the parents of the snapshots that are left out, by the names of those
/// @param isAhead the disk is backed by such a snapshot, so it differs from `current`
public record SourceHistory(
    List<SnapshotView> all,
    @Nullable SnapshotView current,
    Map<String, String> skipped,
    boolean isAhead) {
  public static final SourceHistory EMPTY = new SourceHistory(List.of(), null, Map.of(), false);

  public static SourceHistory of(EngineServices services, DiskAddress disk) {
    List<SnapshotView> listed = services.snapshots().list(disk);
    Set<UUID> undo = services.undoSnapshots().apply(disk);
    SnapshotView top =
        listed.stream().filter(SnapshotView::current).reduce((_, last) -> last).orElse(null);
    Map<String, String> skipped = new HashMap<>();
    for (SnapshotView view : listed) {
      if (undo.contains(view.id()) && view.parent() != null) {
        skipped.put(view.name(), view.parent());
      }
    }
    List<SnapshotView> all = listed.stream().filter(view -> !undo.contains(view.id())).toList();
    if (top == null || !undo.contains(top.id())) {
      return new SourceHistory(all, top, skipped, false);
    }
    String below = skip(skipped, top.name());
    SnapshotView current =
        all.stream()
            .filter(view -> view.name().equals(below))
            .reduce((_, last) -> last)
            .orElse(null);
    return new SourceHistory(all, current, skipped, true);
  }

  /// This snapshot, or its nearest ancestor that is not skipped.
  private static String skip(Map<String, String> skipped, String name) {
    String at = name;
    for (int i = 0; i < skipped.size(); i++) {
      at = skipped.getOrDefault(at, at);
    }
    return at;
  }

  /// A snapshot and its ancestors on this disk, oldest first. Empty for null.
  public List<SnapshotView> upTo(@Nullable SnapshotView newest) {
    Map<String, SnapshotView> byName = new HashMap<>();
    all.forEach(view -> byName.put(view.name(), view));
    List<SnapshotView> branch = new ArrayList<>();
    SnapshotView at = newest;
    while (at != null) {
      branch.add(at);
      byName.remove(at.name());
      at = at.parent() == null ? null : byName.get(skip(skipped, at.parent()));
    }
    return branch.reversed();
  }

  public List<SnapshotView> currentBranch() {
    return upTo(current);
  }

  /// The snapshots that are neither `newest` nor one of its ancestors.
  public List<SnapshotView> besides(@Nullable SnapshotView newest) {
    Set<SnapshotView> branch = new HashSet<>(upTo(newest));
    return all.stream().filter(view -> !branch.contains(view)).toList();
  }

  public @Nullable SnapshotView find(@Nullable UUID id) {
    return all.stream().filter(view -> view.id().equals(id)).findFirst().orElse(null);
  }

  /// The date that a destination gets for a snapshot that was taken while the clock was wrong. See
  /// [Chronology#replacement].
  public Optional<Instant> replacementDate(SnapshotView view, Instant now) {
    return new Chronology<>(all, SnapshotView::created, now.plus(Timestamps.SKEW))
        .replacement(view);
  }

  /// Compute snapshots are addressed by id, because QEMU allows duplicate names.
  public static DiskAddress address(SnapshotView view) {
    String id = view.internalId();
    return DiskAddress.parseDisk(view.disk()).at(id == null ? view.name() : "#" + id);
  }
}
