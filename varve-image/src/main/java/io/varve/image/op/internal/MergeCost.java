// SPDX-License-Identifier: Apache-2.0
package io.varve.image.op.internal;

/// The cost of a merge.
///
/// @param movedBytes data copied into the keeper: whole clusters, the subclusters of partly copied
///   ones, and compressed clusters by their compressed length
/// @param grownBytes the increase in the keeper's allocated size, counted in data and table
///   clusters, or in blocks for partly copied clusters; negative if it shrinks
public record MergeCost(long movedBytes, long grownBytes) {}
