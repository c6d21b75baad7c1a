// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.relocate;

import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.model.AdoptReport;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The journal record of an adoption.
///
/// @param disks the disks to create; the first one's ID becomes the family's ID
/// @param files backing files before their overlays
/// @param copy whether to copy the files instead of moving them
/// @param when the first layer's time in epoch milliseconds; each later layer is slightly newer
public record AdoptPlan(List<Disk> disks, List<AdoptedFile> files, boolean copy, long when) {

  /// @param active the active layer's ID
  record Disk(UUID id, String name, UUID active) {}

  public UUID family() {
    return disks.getFirst().id();
  }

  public AdoptReport report(PoolDirectory poolDir, List<String> notes, boolean done) {
    List<AdoptReport.File> rows = new ArrayList<>();
    for (AdoptedFile file : files) {
      rows.add(
          new AdoptReport.File(
              file.source(),
              file.target(poolDir),
              disks.get((int) file.disk()).name,
              file.snapshot(),
              sourceOf(file.parent())));
    }
    return new AdoptReport(poolDir.row().name(), rows, notes, done);
  }

  private @Nullable Path sourceOf(@Nullable UUID layer) {
    for (AdoptedFile file : files) {
      if (file.layer().equals(layer)) {
        return file.source();
      }
    }
    return null;
  }
}
