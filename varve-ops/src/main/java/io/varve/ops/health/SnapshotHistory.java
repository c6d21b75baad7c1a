// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.health;

import io.varve.engine.DiskAddress;
import io.varve.engine.Varve;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.HoldView;
import io.varve.engine.model.SnapshotRemark;
import io.varve.engine.model.SnapshotView;
import io.varve.ops.OperationContext;
import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// What the snapshots of the disks tell about the past: how fast they are written, and which old
/// snapshots nothing accounts for.
public final class SnapshotHistory {
  static final Duration FORGOTTEN_AFTER = Duration.ofDays(30);
  private static final Duration RECENT = Duration.ofDays(7);
  private static final Duration DAY = Duration.ofDays(1);

  private final OperationContext context;
  private final Gaps gaps;
  private final Instant now;
  private final Set<String> usablePools;
  private final Map<String, List<SnapshotView>> snapshots = new HashMap<>();

  public SnapshotHistory(OperationContext context, Gaps gaps, Inventory inventory) {
    this.context = context;
    this.gaps = gaps;
    this.now = inventory.time();
    this.usablePools = inventory.usablePools();
  }

  /// Oldest first. Empty in a pool that is not there, which has one finding for all its files.
  public List<SnapshotView> of(DiskView disk) {
    return snapshots.computeIfAbsent(
        disk.address(),
        _ ->
            disk.snapshots() == 0 || !usablePools.contains(disk.pool())
                ? List.of()
                : gaps.attempt(
                    "snapshots",
                    disk.pool(),
                    () -> context.varve().snapshots().list(address(disk)),
                    List.of()));
  }

  /// The space that a disk's layers have gained per day, from its last snapshot before the past
  /// week, or else its first. Null if that is less than a day old. Deletes are not subtracted.
  public @Nullable Long bytesPerDay(DiskView disk) {
    Instant since = null;
    long bytes = disk.space().allocatedBytes();
    for (SnapshotView snapshot : of(disk).reversed()) {
      since = snapshot.created();
      if (since.isBefore(now.minus(RECENT)) || snapshot.equals(of(disk).getFirst())) {
        break;
      }
      bytes += snapshot.space().allocatedBytes();
    }
    if (since == null || since.isAfter(now.minus(DAY))) {
      return null;
    }
    return Math.round((double) bytes * DAY.toSeconds() / Duration.between(since, now).toSeconds());
  }

  /// Old snapshots that no schedule, expiry, hold or clone accounts for.
  List<SnapshotView> forgotten(DiskView disk) {
    List<SnapshotView> old =
        of(disk).stream()
            .filter(each -> each.created().isBefore(now.minus(FORGOTTEN_AFTER)))
            .filter(each -> !each.automatic() && each.clones().isEmpty())
            .toList();
    if (old.isEmpty()) {
      return old;
    }
    return gaps.attempt("holds", disk.pool(), () -> unaccounted(disk, old), List.of());
  }

  private List<SnapshotView> unaccounted(DiskView disk, List<SnapshotView> candidates) {
    Varve varve = context.varve();
    Map<UUID, SnapshotRemark> remarks = varve.schedules().remarks(address(disk));
    List<String> held =
        varve.snapshots().holds(address(disk)).stream().map(HoldView::snapshot).toList();
    return candidates.stream()
        .filter(each -> {
          SnapshotRemark remark = remarks.getOrDefault(each.id(), SnapshotRemark.NONE);
          return !remark.scheduled()
              && remark.expires() == null
              && !held.contains(each.disk() + "@" + each.name());
        })
        .toList();
  }

  private static DiskAddress address(DiskView disk) {
    return DiskAddress.disk(disk.pool(), disk.name());
  }
}
