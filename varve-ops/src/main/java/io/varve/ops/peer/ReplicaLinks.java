// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.peer;

import io.varve.api.Permission;
import io.varve.engine.Varve;
import io.varve.engine.replica.Destination;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.replica.Replicas;
import io.varve.engine.view.Internals;
import io.varve.ops.OperationContext;
import io.varve.ops.auth.Authorization;
import io.varve.ops.repository.RepositoryAccess;
import java.io.IOException;
import java.util.Map;

/// Connects to replicas for reading.
public final class ReplicaLinks {
  private ReplicaLinks() {}

  /// Checks that the caller may use the place, and opens a reader. Closing it ends the connection.
  ///
  /// @param place its disk is ignored
  /// @param batch nobody can type a password
  public static ReplicaReader read(OperationContext context, Destination place, boolean batch)
      throws IOException {
    return authorized(place, context).isRepository()
        ? RepositoryAccess.read(context, place.name())
        : read(context.varve(), context.environment(), place, batch);
  }

  /// The same for a place that was authorized earlier, as a job reconnects.
  ///
  /// @param environment may have `VARVE_SSH_READ` or `VARVE_SSH`
  public static ReplicaReader read(
      Varve varve, Map<String, String> environment, Destination place, boolean batch)
      throws IOException {
    Replicas replicas = Internals.of(varve).replicas();
    return place.isLocalPool()
        ? replicas.openWithMirrors(place.name())
        : PeerLink.toReader(replicas, environment, place, false, batch);
  }

  public static Destination authorized(Destination to, OperationContext context) {
    if (!to.isLocalPool()) {
      Authorization.require(
          context.caller(),
          Permission.ADMINISTER,
          to.isRepository() ? "a backup repository" : "an ssh target");
    } else {
      Authorization.requirePool(context.caller(), to.name());
      context.concerns(to.name());
    }
    return to;
  }

  /// Like [#read], for the pool that replicas were sent from.
  public static ReplicaReader readOriginals(OperationContext context, Destination place)
      throws IOException {
    Replicas replicas = context.internals().replicas();
    return authorized(place, context).isLocalPool()
        ? replicas.openOriginals(place.name())
        : PeerLink.toReader(replicas, context.environment(), place, true, true);
  }
}
