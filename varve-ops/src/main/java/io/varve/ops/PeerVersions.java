// SPDX-License-Identifier: Apache-2.0
package io.varve.ops;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import java.util.Optional;

/// The versions of servers and cluster members that this release works with.
public final class PeerVersions {
  private PeerVersions() {}

  /// Empty if the version is supported.
  ///
  /// @param peer names it in the message
  public static Optional<Problem> check(String peer, String version) {
    return version.matches("0\\.[12]\\..*")
        ? Optional.of(
            Problem.of(
                409,
                "host-outdated",
                "%s runs Varve %s, which is too old".formatted(peer, version),
                "Upgrade it to Varve 0.3.0 or later."))
        : Optional.empty();
  }

  /// @throws ApiException `host-outdated`
  public static void require(String peer, String version) {
    check(peer, version)
        .ifPresent(problem -> {
          throw new ApiException(problem);
        });
  }
}
