// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

import java.nio.file.Path;

/// A disk's backing chain as its pool's metadata records it.
///
/// @param file the active layer
/// @param depth the number of layers
public record ChainSummary(String pool, String disk, PoolKind poolKind, Path file, int depth) {
  /// `pool/disk`.
  public String address() {
    return pool + "/" + disk;
  }
}
