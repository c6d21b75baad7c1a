// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.failover;

import io.varve.api.ApiException;
import io.varve.engine.VarveException;
import io.varve.engine.shared.PortableVm;
import io.varve.engine.shared.Takeovers;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.cluster.Cluster;
// and
import java.util.UUID;

/// Gives a new VM its record in the cluster at once. Its server would only do so within seconds, no
/// other host could reach the VM if this one stopped meanwhile.
public final class VmPublication {
  private VmPublication() {}

  /// Does nothing outside a cluster, or for a VM that cannot move between hosts.
  public static void publish(OperationContext context, String name) {
    Cluster cluster = context.cluster().orElse(null);
    if (cluster == null) {
      return;
    }
    Takeovers engine = context.internals().takeovers();
    try {
      UUID id = engine.idOf(name);
      PortableVm vm = id == null ? null : engine.describe(name);
      if (id != null && vm != null) {
        new VmRecords(cluster.store())
            .create(VmRecord.of(id, vm, engine.poolsOf(vm), cluster.hostId()));
      }
    } catch (VarveException | ApiException e) {
      context.warn(
          "other hosts do not know VM '%s' until this host's server records it: %s"
              .formatted(name, Problems.of(e).detail()));
    }
  }
}
