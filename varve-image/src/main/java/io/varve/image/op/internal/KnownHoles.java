// SPDX-License-Identifier: Apache-2.0
package io.varve.image.op.internal;

/// The unallocated ranges of the layers of a merge, as far as the caller knows them. Their part of
/// the index is not read. Only estimates may use this, because the knowledge can be outdated.
@FunctionalInterface
public interface KnownHoles {
  KnownHoles NONE = (_, position) -> position;

  /// Returns the end of the unallocated range at this guest offset, or `position` if none is known.
  ///
  /// @param layer its index, top first
  long end(int layer, long position);
}
