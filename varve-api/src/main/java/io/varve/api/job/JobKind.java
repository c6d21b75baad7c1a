// SPDX-License-Identifier: Apache-2.0
package io.varve.api.job;

import io.varve.api.Doc;

@Doc("What a job does.")
public enum JobKind {
  /// Merges retired layers with the only layer that reads them.
  MERGE,
  /// Copies the data that a clone reads from its origin into the clone.
  FLATTEN,
  /// Punches unreferenced data out of layers that must remain.
  RECLAIM
}
