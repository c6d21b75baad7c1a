// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

import java.util.List;
import java.util.UUID;

/// Which layers of a chain define which parts of a range of a disk, summed over equal buckets.
///
/// @param size virtual size of the disk or snapshot
/// @param buckets the range and its division
/// @param depth number of layers in the whole chain
/// @param layers the requested layers, newest first
public record AddressMap(long size, Buckets buckets, int depth, List<Band> layers) {

  /// One layer.
  ///
  /// @param id of the layer, as in [TreeNode#id()]
  /// @param name `pool/disk@snapshot`, `pool/disk` for an active layer, or empty for a deleted one
  /// @param depth 0 for the newest layer
  /// @param space of the whole layer
  /// @param mappedBytes for each bucket, the bytes that the layer defines as data or as zeros
  /// @param visibleBytes the part of those that no newer layer hides
  public record Band(
      UUID id,
      String name,
      NodeRole role,
      int depth,
      SpaceView space,
      List<Long> mappedBytes,
      List<Long> visibleBytes) {}
}
