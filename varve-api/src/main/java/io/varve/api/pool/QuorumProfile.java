// SPDX-License-Identifier: Apache-2.0
package io.varve.api.pool;

import io.varve.api.Doc;

@Doc("The members of a pool that count towards a majority.")
public enum QuorumProfile {
  /// Hosts and witnesses.
  QUORUM,
  /// Hosts only.
  STRICT
}
