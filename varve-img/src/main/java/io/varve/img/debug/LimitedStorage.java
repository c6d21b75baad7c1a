// SPDX-License-Identifier: Apache-2.0
package io.varve.img.debug;

import io.varve.image.storage.Storage;
import io.varve.image.storage.internal.ForwardingStorage;
import java.io.IOException;
import java.nio.ByteBuffer;

/// A storage that takes requests of whole blocks alone, as a device may. What touches a part of a
/// block reads the block and writes all of it; zeros that do not fill one are written as data.
final class LimitedStorage extends ForwardingStorage {
  private static final int PIECE = 1 << 20;

  private final long align;
  private final long zeroUnit;

  /// @param align bytes of a block
  /// @param zeroUnit bytes that are zeroed at once, a multiple of `align`
  LimitedStorage(Storage inner, long align, long zeroUnit) {
    super(inner);
    this.align = align;
    this.zeroUnit = zeroUnit;
  }

  private static long down(long position, long unit) {
    return position - position % unit;
  }

  private static long up(long position, long unit) {
    return down(position + unit - 1, unit);
  }

  @Override
  public void write(long position, ByteBuffer src) throws IOException {
    long end = position + src.remaining();
    long from = down(position, align);
    long to = Math.max(end, Math.min(up(end, align), size()));
    if (from == position && to == end) {
      super.write(position, src);
      return;
    }
    ByteBuffer whole = ByteBuffer.allocate(Math.toIntExact(to - from));
    super.read(from, whole);
    whole.position((int) (position - from)).put(src);
    super.write(from, whole.clear());
  }

  @Override
  public void zero(long position, long length) throws IOException {
    long from = up(position, zeroUnit);
    long to = down(position + length, zeroUnit);
    if (from >= to) {
      writeZeros(position, position + length);
      return;
    }
    writeZeros(position, from);
    super.zero(from, to - from);
    writeZeros(to, position + length);
  }

  private void writeZeros(long from, long to) throws IOException {
    for (long at = from; at < to; ) {
      int length = (int) Math.min(to - at, PIECE - at % PIECE);
      write(at, ByteBuffer.allocate(length));
      at += length;
    }
  }

  @Override
  public boolean punch(long position, long length) throws IOException {
    long from = up(position, zeroUnit);
    long to = down(position + length, zeroUnit);
    if (from >= to) {
      return false;
    }
    if (!super.punch(from, to - from)) {
      return false;
    }
    writeZeros(position, from);
    writeZeros(to, position + length);
    return true;
  }

  /// A part of a block is left as it is.
  @Override
  public void discard(long position, long length) throws IOException {
    long from = up(position, align);
    long to = down(position + length, align);
    if (from < to) {
      inner().discard(from, to - from);
    }
  }
}
