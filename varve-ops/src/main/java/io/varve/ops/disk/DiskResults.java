// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.disk;

import io.varve.api.disk.Disk;
import io.varve.api.disk.DiskCopy;
import io.varve.api.disk.DiskFormat;
import io.varve.api.disk.LayerSpace;
import io.varve.api.pool.PoolKind;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.CloneOutcome;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.SpaceView;
import io.varve.ops.Enums;

/// Converts the engine's disks to results.
public final class DiskResults {
  private DiskResults() {}

  public static Disk disk(DiskView disk) {
    return new Disk(
        disk.id(),
        disk.pool(),
        disk.name(),
        Enums.convert(disk.poolKind(), PoolKind.class),
        Enums.convert(disk.format(), DiskFormat.class),
        disk.size(),
        disk.file().toString(),
        disk.depth(),
        disk.snapshots(),
        disk.parent(),
        disk.changedSince(),
        disk.clonedFrom(),
        disk.created(),
        space(disk.space()),
        disk.problem());
  }

  public static LayerSpace space(SpaceView space) {
    return new LayerSpace(
        space.dataBytes(), space.indexBytes(), space.fileBytes(), space.allocatedBytes());
  }

  public static DiskCopy copy(CloneOutcome outcome) {
    return new DiskCopy(
        disk(outcome.disk()),
        outcome.snapshot().isEmpty() ? null : outcome.snapshot(),
        outcome.snapshotTaken(),
        outcome.copiedBytes(),
        outcome.sharedBytes(),
        outcome.skippedBytes());
  }

  public static DiskAddress address(DiskView disk) {
    return DiskAddress.disk(disk.pool(), disk.name());
  }
}
