// SPDX-License-Identifier: Apache-2.0
package io.varve.image.op.internal;

import io.varve.image.storage.Storage;
import org.jspecify.annotations.Nullable;

/// The allocation status of an extent, in the terms of `qemu-img map` and NBD block status.
///
/// | | data | zero | present |
/// |---|---|---|---|
/// | data in some layer | yes | no | yes |
/// | data whose host bytes are a hole | yes | yes | yes |
/// | zero by an index, or a hole of a raw file | no | yes | yes |
/// | in no layer | no | yes | no |
///
/// @param start guest offset, bytes
/// @param length bytes, above zero
/// @param depth the layer that holds it, 0 for the top. If none does, the layer at which the search
///   ended: the last one, or one whose backing file ends before `start`
/// @param present some layer holds it, as data or as zeros
/// @param zero it is known to read as zero
/// @param data some layer holds data for it, that is a read may have to go to the host
/// @param compressed the data is compressed
/// @param offset the host offset; -1 if there is none, or the data is compressed or encrypted
/// @param host the file of `offset`, null if that is -1
public record BlockStatus(
    long start,
    long length,
    int depth,
    boolean present,
    boolean zero,
    boolean data,
    boolean compressed,
    long offset,
    @Nullable Storage host) {
  public long end() {
    return start + length;
  }

  BlockStatus asZero() {
    return new BlockStatus(start, length, depth, present, true, data, compressed, offset, host);
  }

  BlockStatus with(long newLength) {
    return new BlockStatus(start, newLength, depth, present, zero, data, compressed, offset, host);
  }
}
