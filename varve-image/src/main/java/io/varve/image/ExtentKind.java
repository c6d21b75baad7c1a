// SPDX-License-Identifier: Apache-2.0
package io.varve.image;

/// The state of a guest range in one layer.
public enum ExtentKind {
  /// Data in plain host clusters, readable at a host offset.
  DATA,
  /// Reads as zero; no host cluster.
  ZERO,
  /// Reads as zero; a host cluster stays reserved for it (preallocated).
  ZERO_ALLOCATED,
  /// Data in a compressed cluster.
  COMPRESSED,
  /// Unallocated: reads go to the backing file, or return zeros if there is none.
  NONE;

  public boolean readsAsZeroHere() {
    return this == ZERO || this == ZERO_ALLOCATED;
  }
}
