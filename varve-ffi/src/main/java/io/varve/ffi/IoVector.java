// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ReadOnlyBufferException;
import java.util.ArrayList;
import java.util.List;

/// The remaining bytes of several buffers as one range, for scatter-gather I/O. Only [#consume]
/// moves the buffers' positions, so a transfer can be repeated.
public final class IoVector {
  /// The most buffers that one system call accepts (`IOV_MAX`).
  public static final int MAX_BUFFERS = 1024;

  /// The size of `struct iovec`.
  public static final int IOVEC_BYTES = 16;

  private final ByteBuffer[] buffers;
  private final long length;

  private IoVector(ByteBuffer[] buffers, long length) {
    this.buffers = buffers;
    this.length = length;
  }

  /// The array is not copied.
  public static IoVector of(ByteBuffer... buffers) {
    long length = 0;
    for (ByteBuffer buffer : buffers) {
      length += buffer.remaining();
    }
    return new IoVector(buffers, length);
  }

  /// The number of bytes.
  public long length() {
    return length;
  }

  /// The number of buffers.
  public int count() {
    return buffers.length;
  }

  /// A view of one buffer's bytes, with a position of its own.
  public ByteBuffer buffer(int index) {
    return buffers[index].slice();
  }

  /// An action for one buffer.
  @FunctionalInterface
  public interface BufferAction {
    /// @param offset of the buffer's first byte in the vector
    void on(long offset, ByteBuffer buffer) throws IOException;
  }

  /// Runs an action for a [view][#buffer] of each buffer that is not empty.
  public void forEach(BufferAction action) throws IOException {
    long offset = 0;
    for (ByteBuffer buffer : buffers) {
      if (buffer.hasRemaining()) {
        action.on(offset, buffer.slice());
        offset += buffer.remaining();
      }
    }
  }

  /// A view of `bytes` bytes, starting `from` bytes into this vector.
  public IoVector slice(long from, long bytes) {
    if (from == 0 && bytes == length) {
      return this;
    }
    if (from < 0 || bytes < 0 || bytes > length - from) {
      throw new IndexOutOfBoundsException("%d bytes at %d of %d".formatted(bytes, from, length));
    }
    List<ByteBuffer> parts = new ArrayList<>();
    long start = 0;
    for (int i = 0; start < from + bytes; i++) {
      ByteBuffer buffer = buffers[i];
      int size = buffer.remaining();
      long first = Math.max(0, from - start);
      long end = Math.min(size, from + bytes - start);
      if (first < end) {
        int part = (int) (end - first);
        parts.add(part == size ? buffer : buffer.slice(buffer.position() + (int) first, part));
      }
      start += size;
    }
    return new IoVector(parts.toArray(new ByteBuffer[0]), bytes);
  }

  /// True if all buffers are in native memory, and one system call can take them.
  public boolean isNative() {
    for (ByteBuffer buffer : buffers) {
      if (!buffer.isDirect()) {
        return false;
      }
    }
    return buffers.length <= MAX_BUFFERS;
  }

  /// True if each buffer's address and length are multiples of a power of two. The vector must be
  /// [native][#isNative].
  public boolean isAligned(int alignment) {
    long bits = 0;
    for (ByteBuffer buffer : buffers) {
      bits |= Scratch.address(buffer) | buffer.remaining();
    }
    return (bits & (alignment - 1)) == 0;
  }

  /// @throws ReadOnlyBufferException unless all buffers can be filled
  public void requireWritable() {
    for (ByteBuffer buffer : buffers) {
      if (buffer.isReadOnly()) {
        throw new ReadOnlyBufferException();
      }
    }
  }

  /// Stores a `struct iovec` for each buffer of a [native][#isNative] vector.
  ///
  /// @param iovecs in the machine's byte order
  public void describe(ByteBuffer iovecs, int index) {
    int at = index;
    for (ByteBuffer buffer : buffers) {
      if (!buffer.isDirect()) {
        throw new IllegalArgumentException("a buffer is not in native memory");
      }
      iovecs.putLong(at, Scratch.address(buffer)).putLong(at + Long.BYTES, buffer.remaining());
      at += IOVEC_BYTES;
    }
  }

  /// Fills the buffers with the bytes of `source` from `index` on.
  public void copyFrom(ByteBuffer source, int index) {
    int at = index;
    for (ByteBuffer buffer : buffers) {
      buffer.put(buffer.position(), source, at, buffer.remaining());
      at += buffer.remaining();
    }
  }

  /// Copies all bytes into `target` from `index` on.
  public void copyTo(ByteBuffer target, int index) {
    int at = index;
    for (ByteBuffer buffer : buffers) {
      target.put(at, buffer, buffer.position(), buffer.remaining());
      at += buffer.remaining();
    }
  }

  /// Moves each buffer's position to its limit. The vector must not be used afterwards.
  public void consume() {
    for (ByteBuffer buffer : buffers) {
      buffer.position(buffer.limit());
    }
  }
}
