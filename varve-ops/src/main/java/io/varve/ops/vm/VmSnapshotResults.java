// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.vm;

import io.varve.api.vm.Consistency;
import io.varve.api.vm.DomainAdoption;
import io.varve.api.vm.TakenVmSnapshot;
import io.varve.engine.model.SnapshotRemark;
import io.varve.engine.model.VmSnapshotOutcome;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.ops.Addresses;
import io.varve.ops.Enums;
import io.varve.ops.OperationContext;
import io.varve.ops.machine.VmResults;
import io.varve.ops.snapshot.SnapshotResults;
import org.jspecify.annotations.Nullable;

/// Converts a new snapshot of a VM to its result.
final class VmSnapshotResults {
  private VmSnapshotResults() {}

  /// A guest that was quiesced by default counts as asked to be.
  static Consistency asked(VmSnapshotSpec spec, io.varve.engine.model.Consistency reached) {
    return reached == io.varve.engine.model.Consistency.QUIESCED
        ? Consistency.QUIESCED
        : Enums.convert(spec.asked(), Consistency.class);
  }

  static TakenVmSnapshot of(
      VmSnapshotOutcome taken,
      VmSnapshotSpec spec,
      SnapshotRemark remark,
      @Nullable DomainAdoption adoption,
      OperationContext context) {
    taken.disks().forEach(each -> context.concerns(Addresses.pool(each.disk())));
    return new TakenVmSnapshot(
        taken.vm(),
        taken.name(),
        asked(spec, taken.reached()),
        Enums.convert(taken.reached(), Consistency.class),
        taken.pause().toNanos() / 1000,
        SnapshotResults.taken(context.varve(), taken.disks(), remark.expires()),
        taken.left(),
        VmResults.excluded(taken.excluded()),
        taken.troubles(),
        context.internals().mirrors().settings(taken.vm()).isPresent() ? true : null,
        adoption);
  }
}
