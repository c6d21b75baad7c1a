// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.disk;

import io.varve.api.disk.ChainStatus;
import io.varve.api.disk.ShowChain;
import io.varve.api.pool.PoolKind;
import io.varve.engine.DiskAddress;
import io.varve.engine.Varve;
import io.varve.engine.model.ChainSummary;
import io.varve.engine.model.CompactionPolicy;
import io.varve.engine.model.DiskView;
import io.varve.engine.view.Internals;
import io.varve.ops.Addresses;
import io.varve.ops.Enums;
import io.varve.ops.OperationContext;
import org.jspecify.annotations.Nullable;

/// Advises on deep backing chains. QEMU opens every layer; Varve's server reads a chain of any
/// depth through one index, so served disks get no advice.
final class ChainDepth {
  /// Applies if the pool has no limit.
  private static final int DEFAULT_LIMIT = 64;

  private ChainDepth() {}

  static ChainStatus show(ShowChain request, OperationContext context) {
    ChainSummary disk =
        context.varve().disks().chain(Addresses.disk(request.pool(), request.disk()));
    return new ChainStatus(
        disk.address(),
        Enums.convert(disk.poolKind(), PoolKind.class),
        disk.file().toString(),
        disk.depth(),
        advice(context.varve(), disk, request));
  }

  private static @Nullable String advice(Varve varve, ChainSummary disk, ShowChain request) {
    int limit = varve.pools().compaction(disk.pool()).softDepth();
    int most = limit == 0 ? DEFAULT_LIMIT : limit;
    DiskAddress address = DiskAddress.disk(disk.pool(), disk.disk());
    if (disk.depth() <= most
        || disk.depth() - Internals.of(varve).ownJobs().postponedLayers(address) <= most
        || isServed(varve, disk)) {
      return null;
    }
    String snapshot = request.snapshot();
    if (request.vm()
        || (snapshot != null
            && varve
                .vms()
                .stateOf(DiskAddress.disk(disk.pool(), disk.disk()).at(snapshot))
                .isPresent())) {
      return ("%s has %d layers, and its VM opens each: QEMU is slow from 100 on, and crashes"
              + " from 900 on. Delete snapshots that are not needed; their layers merge"
              + " while the VM runs. Or give it a disk without snapshots: varve clone full"
              + " %s NEW")
          .formatted(disk.address(), disk.depth(), disk.address());
    }
    String warning = aboveLimit(varve, disk.pool(), disk.depth());
    return warning == null ? null : disk.address() + " has " + warning;
  }

  private static boolean isServed(Varve varve, ChainSummary disk) {
    return Internals.of(varve)
        .diskHost()
        .attachments()
        .isAttached(DiskAddress.disk(disk.pool(), disk.disk()));
  }

  /// Null if the disk is within its pool's limit.
  static @Nullable String aboveLimit(Varve varve, DiskView disk) {
    return aboveLimit(varve, disk.pool(), disk.depth());
  }

  private static @Nullable String aboveLimit(Varve varve, String pool, int depth) {
    CompactionPolicy policy = varve.pools().compaction(pool);
    return policy.isDeep(depth)
        ? "%d layers, more than the limit of %d (--compact-depth): delete snapshots that are not needed"
            .formatted(depth, policy.softDepth())
        : null;
  }
}
