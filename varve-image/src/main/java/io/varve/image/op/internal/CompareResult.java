// SPDX-License-Identifier: Apache-2.0
package io.varve.image.op.internal;

/// How two disks compare.
///
/// @param outcome the first difference found, or none
/// @param offset guest offset of the first differing byte, or the start of the extent of differing
///   status; -1 if there is none
public record CompareResult(Outcome outcome, long offset) {
  public enum Outcome {
    /// Same content; if one disk is longer, the rest of it is zero.
    EQUAL,
    /// The guest-visible content differs.
    CONTENT,
    /// Strict: the disks have different sizes.
    SIZE,
    /// Strict: one holds data where the other holds zeros or nothing.
    STATUS
  }

  public boolean equal() {
    return outcome == Outcome.EQUAL;
  }
}
