// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

/// When a pool is compacted without being asked: whenever jobs are run in it. Nothing is ever lost
/// by it, and no number of layers is ever refused.
///
/// @param softDepth layers of a disk above which retired ones are merged into clones too, and a
///   disk is told to be deep; 0 for none
/// @param deadPercent share of the data in frozen layers that nobody reads any more and that can be
///   given back, from which on it is; 0 for never
public record CompactionPolicy(int softDepth, int deadPercent) {
  public static final CompactionPolicy OFF = new CompactionPolicy(0, 0);

  public CompactionPolicy {
    if (softDepth < 0 || softDepth == 1 || deadPercent < 0 || deadPercent > 100) {
      throw new IllegalArgumentException(
          "a depth of %d layers and a share of %d%% are not a valid policy"
              .formatted(softDepth, deadPercent));
    }
  }

  public boolean isOff() {
    return softDepth == 0 && deadPercent == 0;
  }

  /// True if a disk of so many layers is deeper than it should be.
  public boolean isDeep(int depth) {
    return softDepth > 0 && depth > softDepth;
  }
}
