// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.snapshot;

import io.varve.api.ApiException;
import io.varve.api.snapshot.CreateSnapshot;
import io.varve.api.snapshot.Hold;
import io.varve.api.snapshot.HoldSnapshot;
import io.varve.api.snapshot.RemarkSnapshot;
import io.varve.api.snapshot.RemarkedSnapshot;
import io.varve.api.snapshot.RenameSnapshot;
import io.varve.api.snapshot.RequestedKind;
import io.varve.api.snapshot.Snapshot;
import io.varve.api.snapshot.SnapshotRequest;
import io.varve.api.snapshot.TakenSnapshot;
import io.varve.engine.DiskAddress;
import io.varve.engine.Varve;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotRemark;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.view.VmSnapshotEdits;
import io.varve.ops.Addresses;
import io.varve.ops.Enums;
import io.varve.ops.OperationContext;
import io.varve.ops.Stopwatch;
import java.util.List;
import java.util.Objects;

/// Takes snapshots, and changes their names, remarks and holds.
final class SnapshotChanges {
  private SnapshotChanges() {}

  static TakenSnapshot create(CreateSnapshot request, OperationContext context) {
    DiskAddress disk = Addresses.disk(request.pool(), request.disk());
    SnapshotRemark remark = Remarks.parse(context, request.expires(), request.description());
    SnapshotKindChoice kind =
        Enums.convert(
            Objects.requireNonNullElse(request.kind(), RequestedKind.AUTO),
            SnapshotKindChoice.class);
    Varve varve = context.varve();
    Stopwatch time = Stopwatch.start();
    SnapshotView made = varve.snapshots().create(disk, request.name(), kind, remark);
    long micros = time.micros();
    TakenSnapshot taken = SnapshotResults.taken(varve, List.of(made), remark.expires()).getFirst();
    return new TakenSnapshot(taken.snapshot(), taken.diskFile(), micros, taken.expires());
  }

  static Snapshot rename(RenameSnapshot request, OperationContext context) {
    DiskAddress address = Addresses.of(request.pool(), request.disk(), request.snapshot());
    return SnapshotResults.snapshot(edits(context, address).rename(address, request.name()));
  }

  static RemarkedSnapshot remark(RemarkSnapshot request, OperationContext context) {
    if (request.expires() == null && request.description() == null) {
      throw ApiException.usage("nothing to set", "give `description` or `expires`");
    }
    SnapshotRemark remark = Remarks.parse(context, request.expires(), request.description());
    DiskAddress address = Addresses.of(request.pool(), request.disk(), request.snapshot());
    Varve varve = context.varve();
    List<DiskAddress> members = members(context, address);
    for (DiskAddress member : members) {
      if (request.expires() != null) {
        varve.schedules().expire(member, remark.expires());
      }
      if (request.description() != null) {
        varve.schedules().describe(member, remark.text());
      }
    }
    SnapshotView view = varve.snapshots().show(members.getFirst());
    return new RemarkedSnapshot(
        SnapshotResults.snapshot(view), new SnapshotLabels(varve, view.disk()).remark(view.id()));
  }

  static Hold hold(HoldSnapshot request, OperationContext context) {
    DiskAddress address = Addresses.of(request.pool(), request.disk(), request.snapshot());
    String holder = Objects.requireNonNullElse(request.by(), context.caller().name());
    String reason = Objects.requireNonNullElse(request.reason(), "");
    return SnapshotLabels.result(edits(context, address).hold(address, holder, reason));
  }

  static Snapshot release(SnapshotRequest request, OperationContext context) {
    DiskAddress address = Addresses.of(request.pool(), request.disk(), request.snapshot());
    return SnapshotResults.snapshot(edits(context, address).release(address));
  }

  /// The disk snapshots that an address means: all of a VM's snapshot, or one.
  static List<DiskAddress> members(OperationContext context, DiskAddress address) {
    List<DiskAddress> members = context.internals().snapshotEdits().members(address);
    members.forEach(member -> context.concerns(Objects.requireNonNull(member.pool())));
    return members.isEmpty() ? List.of(address) : members;
  }

  /// Also names the pools of a VM's snapshot for the audit record.
  private static VmSnapshotEdits edits(OperationContext context, DiskAddress address) {
    members(context, address);
    return context.internals().snapshotEdits();
  }
}
