// SPDX-License-Identifier: Apache-2.0
package io.varve.img.filter;

import io.varve.image.storage.Storage;
import io.varve.image.storage.internal.ForwardingStorage;
import java.io.IOException;
import java.nio.ByteBuffer;

/// `blkverify`: whatever is written goes to the image under test and to a raw copy, and whatever is
/// read is compared with it.
public final class VerifyingStorage extends ForwardingStorage {
  private final Storage raw;

  /// @param test what is tested; its answers count
  /// @param raw what is known to be right
  public VerifyingStorage(Storage test, Storage raw) {
    super(test);
    this.raw = raw;
  }

  @Override
  public void read(long position, ByteBuffer dst) throws IOException {
    int length = dst.remaining();
    ByteBuffer found = dst.duplicate();
    super.read(position, dst);
    ByteBuffer expected = ByteBuffer.allocate(length);
    raw.read(position, expected);
    int at = found.mismatch(expected.flip());
    if (at >= 0) {
      throw new MismatchError("blkverify: read", position, length, position + at);
    }
  }

  @Override
  public void write(long position, ByteBuffer src) throws IOException {
    raw.write(position, src.duplicate());
    super.write(position, src);
  }

  @Override
  public void zero(long position, long length) throws IOException {
    raw.zero(position, length);
    super.zero(position, length);
  }

  /// Nothing: after a discard the two may differ.
  @Override
  public boolean punch(long position, long length) {
    return false;
  }

  @Override
  public void truncate(long size) throws IOException {
    raw.truncate(size);
    super.truncate(size);
  }

  @Override
  public void close() throws IOException {
    try (raw) {
      super.close();
    }
  }
}
