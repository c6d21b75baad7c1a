// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.snapshot;

import io.varve.api.snapshot.Hold;
import io.varve.api.snapshot.Remark;
import io.varve.engine.DiskAddress;
import io.varve.engine.Varve;
import io.varve.engine.model.HoldView;
import io.varve.engine.model.SnapshotRemark;
import java.util.HashMap;
import java.util.Map;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The holds and remarks of the snapshots of one disk.
final class SnapshotLabels {
  private final Map<UUID, SnapshotRemark> remarks;
  private final Map<String, HoldView> holds = new HashMap<>();

  /// @param disk as POOL/NAME
  SnapshotLabels(Varve varve, String disk) {
    DiskAddress address = DiskAddress.parseDisk(disk);
    this.remarks = varve.schedules().remarks(address);
    varve.snapshots().holds(address).forEach(hold -> holds.put(hold.snapshot(), hold));
  }

  Remark remark(UUID snapshot) {
    SnapshotRemark remark = remarks.get(snapshot);
    return remark == null
        ? Remark.NONE
        : new Remark(
            remark.text().isEmpty() ? null : remark.text(), remark.expires(), remark.scheduled());
  }

  /// @param snapshot as POOL/DISK@NAME
  @Nullable Hold hold(String snapshot) {
    HoldView hold = holds.get(snapshot);
    return hold == null ? null : result(hold);
  }

  static Hold result(HoldView hold) {
    return new Hold(
        hold.snapshot(),
        hold.holder().isEmpty() ? null : hold.holder(),
        hold.reason().isEmpty() ? null : hold.reason(),
        hold.since());
  }
}
