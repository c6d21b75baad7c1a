// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.sharing;

import io.varve.api.ApiException;
import io.varve.api.export.DetachDisk;
import io.varve.api.export.ExportOperations;
import io.varve.engine.shared.DiskOwner;
import io.varve.ops.OperationContext;
import io.varve.ops.cluster.Cluster;
import io.varve.ops.cluster.ClusterView;
import io.varve.ops.cluster.Member;
import java.util.UUID;

/// Guards `detach --force` in a shared pool. Revoking an attachment does not fence its host, which
/// could complete a pending write later.
public final class ForcedDetach {
  private ForcedDetach() {}

  /// Lets another live host close its disk itself.
  ///
  /// @throws ApiException `owner-unreachable` if that host is down and can be taken over instead
  public static void prepare(OperationContext context, DiskOwner owner) {
    Cluster cluster = context.cluster().orElse(null);
    if (cluster == null
        || owner.host().id().equals(cluster.hostId())
        || context.internals().sharedPools().list().stream()
            .noneMatch(pool -> pool.id().equals(owner.pool()))) {
      return;
    }
    ClusterView view = cluster.view().requireQuorum();
    Member host = view.find(owner.host().id()).orElse(null);
    if (host == null || (!host.alive() && !view.allowsTakeover())) {
      context.warn(
          "host '%s' was not fenced. Unless it is powered off, it may still write to %s"
              .formatted(owner.host().name(), owner.address()));
      return;
    }
    if (!host.alive()) {
      throw new ApiException(OwnerHosts.down(view, owner));
    }
    if (context.caller().origin() != null) {
      throw Router.wrongOwner(owner);
    }
    DetachDisk request =
        new DetachDisk(owner.address().pool(), owner.address().disk(), true, null, false);
    cluster
        .peer(host, context.caller(), UUID.randomUUID().toString())
        .call(ExportOperations.DETACH, request, Router.observer(context));
  }
}
