// SPDX-License-Identifier: Apache-2.0
package io.varve.img.filter;

import io.varve.image.storage.Storage;
import io.varve.image.storage.internal.ForwardingStorage;
import java.io.IOException;
import java.nio.ByteBuffer;

/// A storage whose requests wait for their turn.
public final class ThrottledStorage extends ForwardingStorage {
  private final ThrottleGroup group;

  public ThrottledStorage(Storage inner, ThrottleGroup group) {
    super(inner);
    this.group = group;
  }

  @Override
  public void read(long position, ByteBuffer dst) throws IOException {
    group.read(dst.remaining());
    super.read(position, dst);
  }

  @Override
  public void write(long position, ByteBuffer src) throws IOException {
    group.write(src.remaining());
    super.write(position, src);
  }

  @Override
  public void zero(long position, long length) throws IOException {
    group.write(length);
    super.zero(position, length);
  }

  @Override
  public void discard(long position, long length) throws IOException {
    group.write(length);
    inner().discard(position, length);
  }

  @Override
  public boolean punch(long position, long length) throws IOException {
    group.write(length);
    return super.punch(position, length);
  }
}
