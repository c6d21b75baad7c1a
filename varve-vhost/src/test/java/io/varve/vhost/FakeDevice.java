// SPDX-License-Identifier: Apache-2.0
package io.varve.vhost;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.image.device.AsyncIo;
import io.varve.image.device.Attempt;
import io.varve.image.device.BlockDevice;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;

/// A disk in memory whose requests can be held and made to fail. Sector `n` starts out filled with
/// the byte `n`.
final class FakeDevice implements BlockDevice {
  static final int SIZE = 1 << 20;

  /// Each call as `name sector`.
  final List<String> calls = new CopyOnWriteArrayList<>();

  /// Calls that break the contract of [BlockDevice].
  final List<String> violations = new CopyOnWriteArrayList<>();

  final byte[] bytes = new byte[2 * SIZE];
  volatile long size = SIZE;
  volatile boolean readOnly;

  private final Map<Long, Hold> holds = new ConcurrentHashMap<>();
  private final Map<Long, IOException> failures = new ConcurrentHashMap<>();

  /// Blocks the requests for one sector.
  static final class Hold implements AutoCloseable {
    final Semaphore arrivals = new Semaphore(0);
    private final CompletableFuture<Boolean> released = new CompletableFuture<>();

    void awaitArrivals(int count) throws InterruptedException {
      assertThat(arrivals.tryAcquire(count, 60, TimeUnit.SECONDS)).isTrue();
    }

    void release() {
      released.complete(true);
    }

    @Override
    public void close() {
      release();
    }
  }

  FakeDevice() {
    for (int at = 0; at < bytes.length; at += 512) {
      Arrays.fill(bytes, at, at + 512, (byte) (at / 512));
    }
  }

  Hold hold(long sector) {
    Hold hold = new Hold();
    holds.put(sector, hold);
    return hold;
  }

  void fail(long sector, IOException failure) {
    failures.put(sector, failure);
  }

  void repair() {
    failures.clear();
  }

  private void enter(String name, long offset, long length) throws IOException {
    if (offset < 0 || length <= 0 || offset > size - length || (readOnly && !name.equals("read"))) {
      violations.add("%s of %d bytes at %d".formatted(name, length, offset));
    }
    long sector = offset / 512;
    calls.add(name + " " + sector);
    Hold hold = holds.get(sector);
    if (hold != null) {
      hold.arrivals.release();
      hold.released.join();
    }
    IOException failure = failures.get(sector);
    if (failure != null) {
      throw failure;
    }
  }

  private static long length(ByteBuffer[] buffers) {
    return Arrays.stream(buffers).mapToLong(ByteBuffer::remaining).sum();
  }

  @Override
  public long size() {
    return size;
  }

  @Override
  public boolean readOnly() {
    return readOnly;
  }

  @Override
  public void read(long offset, ByteBuffer... targets) throws IOException {
    enter("read", offset, length(targets));
    int at = (int) offset;
    for (ByteBuffer target : targets) {
      int length = target.remaining();
      target.put(bytes, at, length);
      at += length;
    }
  }

  /// Reads are served inline, and writes by workers.
  @Override
  public Attempt tryRead(long offset, ByteBuffer[] targets, AsyncIo async) throws IOException {
    if (holds.containsKey(offset / 512)) {
      return Attempt.WOULD_BLOCK;
    }
    read(offset, targets);
    return Attempt.DONE;
  }

  @Override
  public void write(long offset, ByteBuffer... sources) throws IOException {
    enter("write", offset, length(sources));
    int at = (int) offset;
    for (ByteBuffer source : sources) {
      int length = source.remaining();
      source.get(bytes, at, length);
      at += length;
    }
  }

  @Override
  public void flush() {
    calls.add("flush");
  }

  @Override
  public boolean zero(long offset, long length, boolean mayUnmap, boolean onlyFast)
      throws IOException {
    enter(mayUnmap ? "unmap" : "zero", offset, length);
    return true;
  }

  @Override
  public void discard(long offset, long length) throws IOException {
    enter("discard", offset, length);
  }

  @Override
  public Extent status(long offset, long maxLength) {
    throw new UnsupportedOperationException();
  }
}
