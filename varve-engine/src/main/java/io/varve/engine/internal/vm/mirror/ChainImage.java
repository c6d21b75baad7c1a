// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.mirror;

import io.varve.engine.vm.VmBackup;
import io.varve.image.GuestOffset;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainExtent;
import io.varve.image.op.Progress;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.BitSet;
import org.jspecify.annotations.Nullable;

/// An open chain as the source of a [MirrorCopy].
///
/// @param progress receives the position of each read
record ChainImage(Chain chain, Progress progress) implements VmBackup.Image {

  ChainImage(Chain chain) {
    this(chain, Progress.NONE);
  }

  @Override
  public long size() {
    return chain.size();
  }

  @Override
  public BitSet data(long offset, long length) throws IOException {
    BitSet blocks = new BitSet();
    for (long at = 0; at < length; ) {
      ChainExtent extent = chain.where(GuestOffset.of(offset + at), length - at);
      long end = extent.end() - offset;
      if (!extent.readsAsZero()) {
        mark(blocks, at, end - at);
      }
      at = end;
    }
    return blocks;
  }

  /// Sets the bits of the blocks that a range of bytes touches.
  static void mark(BitSet blocks, long offset, long length) {
    blocks.set(
        (int) (offset / VmBackup.BLOCK), (int) Math.ceilDiv(offset + length, VmBackup.BLOCK));
  }

  @Override
  public @Nullable BitSet changed(long offset, long length) {
    return null;
  }

  @Override
  public void read(long offset, ByteBuffer target) throws IOException {
    progress.advance(offset, size());
    chain.read(GuestOffset.of(offset), target);
  }
}
