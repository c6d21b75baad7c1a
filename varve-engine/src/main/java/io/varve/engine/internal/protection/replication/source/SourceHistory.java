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

/// The snapshots of a source disk.
///
/// @param all its own snapshots, on every branch
/// @param current the one that the disk is backed by; null if that is none of its own
public record SourceHistory(List<SnapshotView> all, @Nullable SnapshotView current) {
  public static SourceHistory of(EngineServices services, DiskAddress disk) {
    List<SnapshotView> all = services.snapshots().list(disk);
    return new SourceHistory(
        all, all.stream().filter(SnapshotView::current).reduce((_, last) -> last).orElse(null));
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
      at = at.parent() == null ? null : byName.get(at.parent());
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
