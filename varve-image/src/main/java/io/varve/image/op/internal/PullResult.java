// SPDX-License-Identifier: Apache-2.0
package io.varve.image.op.internal;

/// The result of a pull, commit or rebase.
///
/// @param copiedBytes data copied into the target layer
/// @param zeroedBytes ranges marked as zero in the target layer
public record PullResult(long copiedBytes, long zeroedBytes) {}
