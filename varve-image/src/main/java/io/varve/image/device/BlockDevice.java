// SPDX-License-Identifier: Apache-2.0
package io.varve.image.device;

import io.varve.image.qcow2.DirtyBitmaps.DirtyRange;
import java.io.IOException;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// A disk as a protocol front end sees it. A front end only decodes requests and checks that their
/// ranges are inside [#size()].
///
/// **Threads.** Any. A read sees every write that returned before it began.
///
/// **Errors.** An `IOException` fails one request; later requests may succeed.
public interface BlockDevice extends BlockIo {
  /// The size in bytes.
  long size();

  /// True if writes fail. Never changes.
  boolean readOnly();

  /// Makes all changes durable that returned before this call, whichever client made them.
  void flush() throws IOException;

  /// Makes the range read as zeros.
  ///
  /// @param mayUnmap the space may be returned to the file system
  /// @param onlyFast do nothing if this would take as long as writing zeros
  /// @return false if nothing was done because of `onlyFast`
  boolean zero(long offset, long length, boolean mayUnmap, boolean onlyFast) throws IOException;

  /// Marks the range as unused. Its content is undefined afterwards.
  void discard(long offset, long length) throws IOException;

  /// The block status of a range.
  ///
  /// @param length in bytes, above zero
  /// @param zero the range is known to read as zeros
  /// @param depth the layer that holds it: 1 for the active layer, 0 for none
  record Extent(long length, boolean zero, int depth) {}

  /// Returns the extent that starts at `offset`. It may be shorter than `maxLength`.
  Extent status(long offset, long maxLength) throws IOException;

  /// The names of the usable dirty bitmaps.
  default List<String> bitmaps() {
    return List.of();
  }

  /// Returns the first dirty range at or after `offset`, or null if there is none.
  default @Nullable DirtyRange nextDirty(String bitmap, long offset) throws IOException {
    throw new IOException("the disk has no bitmap '" + bitmap + "'");
  }
}
