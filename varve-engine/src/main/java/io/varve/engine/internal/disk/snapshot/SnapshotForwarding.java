// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.snapshot;

import io.varve.engine.internal.access.attach.OwnerRows;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.EngineCall;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.shared.OtherHosts;
import io.varve.engine.shared.OtherHosts.Order;
import io.varve.engine.shared.OtherHosts.Taken;
import java.util.Optional;

/// Forwards the request for a snapshot to the host that owns the disk.
public final class SnapshotForwarding {
  private SnapshotForwarding() {}

  /// Returns empty if this host must take the snapshot itself.
  public static Optional<Taken> atOwner(
      Context context, Resolver resolver, VmConnector connector, Order request) {
    OtherHosts hosts = context.otherHosts().get();
    if (hosts == null) {
      return Optional.empty();
    }
    Optional<Taken> taken =
        Problems.guard(() ->
                new OwnerRows(context, connector.writers().rows())
                    .otherHost(resolver.disk(request.disk())))
            .flatMap(owner -> hosts.snapshot(owner, request));
    EngineCall.expireReads();
    return taken;
  }
}
