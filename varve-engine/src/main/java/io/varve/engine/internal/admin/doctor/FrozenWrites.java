// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.doctor;

import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.model.DoctorReport.Kind;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.storage.ImageUse;
import java.io.IOException;
import java.util.List;

/// Finds writes to frozen layers, which a QEMU that runs as root can make despite their mode. Image
/// locks reveal a current writer, and the header's seal a past one. A write that leaves the seal
/// intact, such as `qemu-img commit`, is found by the checksums.
final class FrozenWrites {
  private final PoolDirectory poolDir;
  private final Findings findings;

  FrozenWrites(PoolDirectory poolDir, Findings findings) {
    this.poolDir = poolDir;
    this.findings = findings;
  }

  /// @param workedWith whether the header's seal is broken
  void look(FoundLayer layer, boolean workedWith) throws IOException {
    if (!poolDir.virtual() || layer.role() == VarveIdentity.Role.ACTIVE) {
      return;
    }
    String disk = poolDir.row().name() + "/" + layer.identity().diskName();
    if (ImageUse.of(layer.file()).written()) {
      findings.report(
          Kind.FROZEN_WRITTEN,
          layer.file(),
          "it is " + describe(layer, disk) + ", and " + writer(layer) + " writes to it",
          "Shut that VM down: it was started with an outdated path. Start it with the file that"
              + " 'varve disk path "
              + disk
              + "' prints."
              + rescue(layer, disk));
    } else if (workedWith) {
      findings.report(
          Kind.FROZEN_WRITTEN,
          layer.file(),
          "it is "
              + describe(layer, disk)
              + ", and another program has opened it for writing since it was frozen",
          "Compare it with its checksums: varve scrub %s. If it has none, restore the file from a backup, or verify the data of the disks that it backs."
                  .formatted(poolDir.row().name())
              + rescue(layer, disk));
    }
  }

  private static String describe(FoundLayer layer, String disk) {
    String snapshot = layer.identity().snapshotName();
    return snapshot == null
        ? "a frozen layer of disk '" + disk + "'"
        : "snapshot '" + disk + "@" + snapshot + "'";
  }

  private static String writer(FoundLayer layer) throws IOException {
    List<Long> holders = ImageUse.holders(layer.file());
    return holders.size() == 1 ? "process " + holders.getFirst() : "a program";
  }

  private static String rescue(FoundLayer layer, String disk) {
    return layer.role() == VarveIdentity.Role.SNAPSHOT
        ? " The VM's writes are in the snapshot: varve clone fast "
            + disk
            + "@"
            + layer.identity().snapshotName()
            + " NEW."
        : "";
  }
}
