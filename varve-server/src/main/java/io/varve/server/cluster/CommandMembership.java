// SPDX-License-Identifier: Apache-2.0
package io.varve.server.cluster;

import io.varve.ops.cluster.Cluster;
import io.varve.ops.cluster.Membership;
import java.nio.file.Path;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/// The membership as a command sees it. On a single host it costs one check for a file.
public final class CommandMembership implements Membership {
  private final ClusterFiles files;
  private final Path home;
  private @Nullable Cluster cluster;

  public CommandMembership(Path home) {
    this.files = new ClusterFiles(home);
    this.home = home;
  }

  @Override
  public synchronized Optional<Cluster> cluster() {
    if (cluster == null && files.isMember()) {
      cluster = new CommandCluster(home);
    }
    return Optional.ofNullable(cluster);
  }
}
