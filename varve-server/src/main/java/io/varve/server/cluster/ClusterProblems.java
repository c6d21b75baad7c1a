// SPDX-License-Identifier: Apache-2.0
package io.varve.server.cluster;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import java.io.IOException;
import org.jspecify.annotations.Nullable;

/// The refusals that several parts of this package share.
final class ClusterProblems {
  private ClusterProblems() {}

  static ApiException refused(String code, String detail, @Nullable String cure) {
    return new ApiException(Problem.of(409, code, detail, cure));
  }

  static Problem noQuorum(String reason, String cure) {
    return Problem.of(503, "no-quorum", "no quorum: " + reason, cure);
  }

  static Problem noQuorum(IOException cause) {
    return noQuorum(
        "this host cannot reach a majority of the cluster's voters (" + cause.getMessage() + ")",
        "Start the other hosts, or repair the network. If a majority is lost for good: varve"
            + " cluster rebuild. If this host was removed: varve cluster leave --force");
  }

  static ApiException notAMember() {
    return refused(
        "no-cluster",
        "this host is in no cluster",
        "Create one: varve cluster create --address IP");
  }

  /// A call of etcd.
  interface EtcdCall<T> {
    T run() throws IOException;
  }

  /// @throws ApiException `no-quorum` if etcd does not answer
  static <T> T withQuorum(EtcdCall<T> call) {
    try {
      return call.run();
    } catch (IOException e) {
      throw new ApiException(noQuorum(e), e);
    }
  }
}
