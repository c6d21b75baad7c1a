// SPDX-License-Identifier: Apache-2.0
package io.varve.server.cluster;

import io.varve.api.cluster.CreateCluster;
import io.varve.api.cluster.JoinCluster;
import java.nio.file.Path;

/// The checks that a command makes before it starts a server for a request.
public final class ClusterRequests {
  private ClusterRequests() {}

  /// @throws ApiException if the request is malformed, or this host cannot run it
  public static void check(CreateCluster request) {
    NodeAddress.parse(request.address(), request.port()).requireLocal();
    if (ExternalEtcd.of(request) == null) {
      SetupSteps.requireEtcd(null);
    }
  }

  /// @throws ApiException if the request is malformed, or this host cannot run it
  public static void check(JoinCluster request) {
    JoinSecret.parse(request.token());
    NodeAddress.parse(request.address(), request.port()).requireLocal();
  }

  /// @throws ApiException if the home is in no cluster
  public static void requireMember(Path home) {
    if (!new ClusterFiles(home).isMember()) {
      throw ClusterProblems.notAMember();
    }
  }
}
