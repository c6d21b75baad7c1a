// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.snapshot;

import io.varve.api.snapshot.Hold;
import io.varve.api.snapshot.HoldSnapshot;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.HoldView;
import io.varve.ops.Addresses;
import io.varve.ops.OperationContext;
import java.util.Objects;

/// Places holds on snapshots.
final class SnapshotHolds {
  private SnapshotHolds() {}

  static Hold hold(HoldSnapshot request, OperationContext context) {
    DiskAddress address = Addresses.of(request.pool(), request.disk(), request.snapshot());
    String holder = Objects.requireNonNullElse(request.by(), context.caller().name());
    String reason = Objects.requireNonNullElse(request.reason(), "");
    return result(context.varve().snapshots().hold(address, holder, reason));
  }

  static Hold result(HoldView hold) {
    return new Hold(
        hold.snapshot(),
        hold.holder().isEmpty() ? null : hold.holder(),
        hold.reason().isEmpty() ? null : hold.reason(),
        hold.since());
  }
}
