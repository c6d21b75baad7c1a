// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.copy;

import java.io.IOException;
import java.io.InputStream;
import java.io.InterruptedIOException;
import java.io.OutputStream;

/// A pipe between two threads. A pipe of the kernel would cost two more copies and a context switch
/// for every 64 KiB. Closing either end wakes the other.
final class MemoryPipe {
  private final byte[] ring = new byte[4 << 20];

  /// Total bytes. The reader owns the ring between these, and the writer the rest.
  private long read;

  private long written;
  private boolean readerClosed;
  private boolean writerClosed;

  /// For one thread.
  InputStream source() {
    return new InputStream() {
      @Override
      public int read() throws IOException {
        byte[] one = new byte[1];
        return read(one, 0, 1) < 0 ? -1 : one[0] & 0xff;
      }

      @Override
      public int read(byte[] bytes, int offset, int length) throws IOException {
        if (length == 0) {
          return 0;
        }
        int count = Math.min(length, awaitData());
        if (count == 0) {
          return -1;
        }
        System.arraycopy(ring, index(read), bytes, offset, count);
        change(() -> read += count);
        return count;
      }

      @Override
      public void close() {
        change(() -> readerClosed = true);
      }
    };
  }

  /// For one thread.
  OutputStream sink() {
    return new OutputStream() {
      @Override
      public void write(int value) throws IOException {
        write(new byte[] {(byte) value}, 0, 1);
      }

      @Override
      public void write(byte[] bytes, int offset, int length) throws IOException {
        for (int done = 0; done < length; ) {
          int count = Math.min(length - done, awaitSpace());
          System.arraycopy(bytes, offset + done, ring, index(written), count);
          change(() -> written += count);
          done += count;
        }
      }

      @Override
      public void close() {
        change(() -> writerClosed = true);
      }
    };
  }

  private int index(long total) {
    return (int) (total % ring.length);
  }

  private synchronized void change(Runnable update) {
    update.run();
    notifyAll();
  }

  /// The contiguous bytes that can be read; 0 at the end.
  private synchronized int awaitData() throws IOException {
    while (read == written && !writerClosed && !readerClosed) {
      await();
    }
    return (int) Math.min(written - read, ring.length - index(read));
  }

  private synchronized int awaitSpace() throws IOException {
    while (written - read == ring.length && !readerClosed) {
      await();
    }
    if (readerClosed || writerClosed) {
      throw new IOException("the pipe is closed");
    }
    return (int) Math.min(ring.length - (written - read), ring.length - index(written));
  }

  @SuppressWarnings("WaitNotInLoop")
  private synchronized void await() throws InterruptedIOException {
    try {
      wait();
    } catch (InterruptedException _) {
      Thread.currentThread().interrupt();
      throw new InterruptedIOException();
    }
  }
}
