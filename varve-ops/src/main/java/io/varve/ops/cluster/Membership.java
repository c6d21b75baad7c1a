// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.cluster;

import java.io.Closeable;
import java.util.Optional;
import java.util.function.Function;

/// Whether this host is in a cluster. That can change while a server runs. Thread-safe.
public interface Membership {
  /// For a process that never takes part in a cluster.
  Membership NONE = Optional::empty;

  /// The cluster, or empty on a single host. It does not use the network.
  Optional<Cluster> cluster();

  /// Starts a task whenever this server is in a cluster, at once if it already is. The task's
  /// result is closed when the host leaves or the server stops. A command or a witness never starts
  /// the task.
  ///
  /// @param task must not block; the cluster may have no quorum yet
  default void whileMember(Function<Cluster, Closeable> task) {}
}
