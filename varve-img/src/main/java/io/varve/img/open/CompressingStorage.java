// SPDX-License-Identifier: Apache-2.0
package io.varve.img.open;

import io.varve.image.storage.internal.ForwardingStorage;
import java.io.IOException;
import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;

/// `compress`: whatever is written to an image is compressed on the way, in whole clusters. A
/// cluster takes compressed data once, so that one that is written in parts is held until the next
/// one begins, or a reader looks.
///
/// **Threads.** As [io.varve.image.storage.Storage] demands; one call at a time.
final class CompressingStorage extends ForwardingStorage {
  private final ImageStorage image;
  private final int cluster;
  private byte @Nullable [] held;
  private long heldAt;

  CompressingStorage(ImageStorage image) {
    super(image);
    this.image = image;
    this.cluster = Math.toIntExact(Math.max(1, image.clusterSize()));
  }

  @Override
  public synchronized void write(long position, ByteBuffer src) throws IOException {
    long at = position;
    while (src.hasRemaining()) {
      int in = (int) (at % cluster);
      int length = Math.min(src.remaining(), cluster - in);
      if (length == cluster) {
        settle();
        ByteBuffer whole = src.slice(src.position(), length);
        image.writePacked(at, whole);
        src.position(src.position() + length);
      } else {
        src.get(hold(at - in), in, length);
      }
      at += length;
    }
  }

  private byte[] hold(long first) throws IOException {
    byte[] bytes = held;
    if (bytes == null || heldAt != first) {
      settle();
      bytes = new byte[cluster];
      image.read(first, ByteBuffer.wrap(bytes));
      held = bytes;
      heldAt = first;
    }
    return bytes;
  }

  private void settle() throws IOException {
    byte[] bytes = held;
    held = null;
    if (bytes != null) {
      int length = (int) Math.min(cluster, size() - heldAt);
      image.writePacked(heldAt, ByteBuffer.wrap(bytes, 0, length));
    }
  }

  /// A part of a cluster is written, so that the rest stays compressed.
  @Override
  public synchronized void zero(long position, long length) throws IOException {
    long end = position + length;
    for (long at = position; at < end; ) {
      boolean starts = at % cluster == 0;
      long whole = end == size() ? end - at : (end - at) / cluster * cluster;
      long next = Math.min(end, starts && whole > 0 ? at + whole : (at / cluster + 1) * cluster);
      if (starts && whole > 0) {
        settle();
        super.zero(at, next - at);
      } else {
        write(at, ByteBuffer.allocate((int) (next - at)));
      }
      at = next;
    }
  }

  @Override
  public void zeroReserved(long position, long length) throws IOException {
    zero(position, length);
  }

  @Override
  public boolean punch(long position, long length) throws IOException {
    zero(position, length);
    return true;
  }

  @Override
  public synchronized void discard(long position, long length) throws IOException {
    settle();
    image.discard(position, length);
  }

  @Override
  public synchronized void read(long position, ByteBuffer dst) throws IOException {
    settle();
    super.read(position, dst);
  }

  @Override
  public synchronized @Nullable DataRange nextData(long position) throws IOException {
    settle();
    return super.nextData(position);
  }

  @Override
  public synchronized void truncate(long size) throws IOException {
    settle();
    super.truncate(size);
  }

  @Override
  public synchronized void flush() throws IOException {
    settle();
    super.flush();
  }
}
