// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.engine.AlreadyExistsException;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.Varve;
import io.varve.engine.VarveException;
import io.varve.engine.model.CloneOutcome;
import io.varve.engine.model.Count;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.ImportSpec;
import io.varve.engine.model.SnapshotView;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;

/// The disks of one file, made together: all, or none.
final class ImportedDisks {
  private final Varve varve;
  private final Target target;

  ImportedDisks(Varve varve, Target target) {
    this.varve = varve;
    this.target = target;
  }

  private String name(int number) {
    return number == 0 ? target.name() : target.name() + "-" + (number + 1);
  }

  List<CloneOutcome> of(List<ImportSpec> images) {
    requireFree(images.size());
    List<CloneOutcome> made = new ArrayList<>();
    try {
      for (ImportSpec image : images) {
        made.add(varve.disks().importImage(target.pool(), name(made.size()), image));
      }
      return made;
    } catch (RuntimeException e) {
      for (CloneOutcome each : made) {
        takeBack(each.disk(), e);
      }
      throw e;
    }
  }

  private void requireFree(int count) {
    if (count == 1) {
      return;
    }
    List<String> taken = varve.disks().list(target.pool()).stream().map(DiskView::name).toList();
    for (int i = 0; i < count; i++) {
      if (taken.contains(name(i))) {
        throw new AlreadyExistsException(
            ProblemCode.DISK_EXISTS,
            "pool '%s' already has a disk '%s', and the file has %d disks"
                .formatted(target.pool(), name(i), count),
            "Choose another name.");
      }
    }
  }

  private void takeBack(DiskView disk, RuntimeException cause) {
    try {
      varve.disks().delete(DiskAddress.disk(disk.pool(), disk.name()), true, Duration.ZERO);
    } catch (VarveException e) {
      cause.addSuppressed(e);
    }
  }

  /// A line for each disk that brought snapshots with it.
  static List<String> snapshots(Varve varve, List<CloneOutcome> made) {
    List<String> lines = new ArrayList<>();
    for (CloneOutcome each : made) {
      DiskView disk = each.disk();
      if (disk.snapshots() > 0) {
        List<SnapshotView> came =
            varve.snapshots().list(DiskAddress.disk(disk.pool(), disk.name()));
        lines.add(
            "  with %s: %s"
                .formatted(
                    Count.of(came.size(), "snapshot"),
                    came.stream()
                        .map(snapshot -> "@" + snapshot.name())
                        .collect(Collectors.joining(", "))));
      }
    }
    return lines;
  }

  /// What all copies did; the disk is the first one's.
  static CloneOutcome sum(List<CloneOutcome> made) {
    return new CloneOutcome(
        made.getFirst().disk(),
        "",
        false,
        made.stream().mapToLong(CloneOutcome::copiedBytes).sum(),
        made.stream().mapToLong(CloneOutcome::sharedBytes).sum(),
        made.stream().mapToLong(CloneOutcome::skippedBytes).sum());
  }
}
