// SPDX-License-Identifier: Apache-2.0
package io.varve.image.op.internal;

import io.varve.image.GuestOffset;
import io.varve.image.chain.Chain;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.util.Arrays;

/// A simple benchmark that sends identical requests to a disk concurrently. The caller measures the
/// time.
public final class BenchOp {
  private final Chain disk;
  private final Load load;
  private final long size;
  private long position;
  private int sent;
  private boolean failed;

  /// The workload.
  ///
  /// @param write write requests, else read requests
  /// @param count how many requests
  /// @param depth the queue depth; each concurrent request has its own thread
  /// @param bufferSize bytes of each
  /// @param offset guest offset of the first
  /// @param step distance from one to the next, bytes; at the end of the disk it starts over
  /// @param pattern byte that is written
  /// @param flushInterval flush after so many requests, 0 never
  /// @param drain wait for outstanding requests before each flush, and for the flush before sending
  ///   more
  public record Load(
      boolean write,
      int count,
      int depth,
      int bufferSize,
      long offset,
      long step,
      int pattern,
      int flushInterval,
      boolean drain) {}

  private BenchOp(Chain disk, Load load) {
    this.disk = disk;
    this.load = load;
    this.size = disk.size();
    this.position = load.offset();
  }

  /// Runs the workload, and returns when all requests have completed.
  ///
  /// @throws IOException the first failed request; one that passes the end of the disk fails too
  public static void run(Chain disk, Load load) throws IOException {
    BenchOp op = new BenchOp(disk, load);
    boolean drained = load.flushInterval() > 0 && load.drain();
    int round = drained ? load.flushInterval() : load.count();
    for (int end = 0; end < load.count(); ) {
      end = (int) Math.min(load.count(), (long) end + round);
      int most = end;
      Workers.run(Math.min(load.depth(), round), () -> op.work(most));
      if (drained && end % load.flushInterval() == 0) {
        disk.flush();
      }
    }
  }

  private void work(int end) {
    byte[] buffer = new byte[load.bufferSize()];
    Arrays.fill(buffer, (byte) load.pattern());
    try {
      while (true) {
        long at;
        int number;
        synchronized (this) {
          if (sent == end || failed) {
            return;
          }
          number = ++sent;
          at = position;
          position = size == 0 ? 0 : (position + load.step()) % size;
        }
        request(at, ByteBuffer.wrap(buffer));
        if (!load.drain() && load.flushInterval() > 0 && number % load.flushInterval() == 0) {
          disk.flush();
        }
      }
    } catch (IOException e) {
      fail();
      throw new UncheckedIOException(e);
    }
  }

  private void request(long at, ByteBuffer buffer) throws IOException {
    if (at > size || buffer.remaining() > size - at) {
      throw new IOException("%s: request behind the end".formatted(disk.top().name()));
    }
    if (load.write()) {
      disk.write(GuestOffset.of(at), buffer);
    } else {
      disk.read(GuestOffset.of(at), buffer);
    }
  }

  private synchronized void fail() {
    failed = true;
  }
}
