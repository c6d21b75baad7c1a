// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import io.varve.image.device.AsyncIo;
import io.varve.image.device.Attempt;
import io.varve.image.device.BlockDevice;
import io.varve.image.device.RequestGate;
import io.varve.image.qcow2.DirtyBitmaps.DirtyRange;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/// Limits and measures the requests to a disk, and can hold back its changes. Thread-safe.
final class GatedDevice implements BlockDevice {
  /// The fence of a device whose clients may write.
  static final CompletableFuture<Boolean> OPEN = CompletableFuture.completedFuture(false);

  private final BlockDevice device;
  private final DiskMeter meter;
  private final IoLimiter limiter;
  private final RequestGate gate;

  /// See [#fence].
  private volatile CompletableFuture<Boolean> revoked = OPEN;

  GatedDevice(BlockDevice device, DiskMeter meter, IoLimiter limiter) {
    this(device, meter, limiter, new RequestGate());
  }

  private GatedDevice(BlockDevice device, DiskMeter meter, IoLimiter limiter, RequestGate gate) {
    this.limiter = limiter;
    this.device = device;
    this.meter = meter;
    this.gate = gate;
  }

  /// The same disk for a relay, to which [#hold] applies but [#fence] does not.
  GatedDevice unfenced() {
    return new GatedDevice(device, meter, limiter, gate);
  }

  /// Waits for the changes in flight. Later ones wait for the verdict, and fail if it is true.
  void fence(CompletableFuture<Boolean> verdict) {
    revoked = verdict;
    hold().close();
  }

  /// Admits a change, which must leave the gate.
  private void enter() throws IOException {
    while (true) {
      gate.enter();
      CompletableFuture<Boolean> verdict = revoked;
      if (!verdict.getNow(true)) {
        return;
      }
      gate.leave();
      if (verdict.join()) {
        throw new IOException("the guest has been migrated to another host");
      }
    }
  }

  /// Blocks changes until it is closed.
  interface Hold extends AutoCloseable {
    @Override
    void close();
  }

  /// Waits for the changes in flight, and blocks later ones. Reads and flushes continue.
  Hold hold() {
    gate.hold();
    return gate::release;
  }

  @Override
  public long size() {
    return device.size();
  }

  @Override
  public boolean readOnly() {
    return device.readOnly();
  }

  private static long length(ByteBuffer[] buffers) {
    long length = 0;
    for (ByteBuffer buffer : buffers) {
      length += buffer.remaining();
    }
    return length;
  }

  @Override
  public void read(long offset, ByteBuffer... targets) throws IOException {
    long length = length(targets);
    limiter.admit(length);
    long start = System.nanoTime();
    device.read(offset, targets);
    meter.record(DiskMeter.Request.READ, start, length);
  }

  @Override
  public void write(long offset, ByteBuffer... sources) throws IOException {
    long length = length(sources);
    limiter.admit(length);
    long start = System.nanoTime();
    enter();
    try {
      device.write(offset, sources);
    } finally {
      gate.leave();
    }
    meter.record(DiskMeter.Request.WRITE, start, length);
  }

  @Override
  public Attempt tryRead(long offset, ByteBuffer[] targets, AsyncIo async) throws IOException {
    if (limiter.mustWait()) {
      return Attempt.WOULD_BLOCK;
    }
    long start = System.nanoTime();
    long length = length(targets);
    return measure(
        device.tryRead(offset, targets, async), async, DiskMeter.Request.READ, start, length);
  }

  @Override
  public Attempt tryWrite(long offset, ByteBuffer[] sources, AsyncIo async) throws IOException {
    if (limiter.mustWait()) {
      return Attempt.WOULD_BLOCK;
    }
    long start = System.nanoTime();
    long length = length(sources);
    Attempt attempt =
        gate.tryWrite(
            () ->
                revoked.getNow(true)
                    ? Attempt.WOULD_BLOCK
                    : device.tryWrite(offset, sources, async),
            async);
    return measure(attempt, async, DiskMeter.Request.WRITE, start, length);
  }

  private Attempt measure(
      Attempt attempt, AsyncIo async, DiskMeter.Request request, long start, long length) {
    if (attempt != Attempt.WOULD_BLOCK) {
      limiter.charge(length);
    }
    if (attempt == Attempt.DONE) {
      meter.record(request, start, length);
    } else if (attempt == Attempt.STARTED) {
      async.onSuccess(() -> meter.record(request, start, length));
    }
    return attempt;
  }

  @Override
  public void flush() throws IOException {
    long start = System.nanoTime();
    device.flush();
    meter.record(DiskMeter.Request.FLUSH, start, 0);
  }

  @Override
  public boolean zero(long offset, long length, boolean mayUnmap, boolean onlyFast)
      throws IOException {
    limiter.admit(0);
    long start = System.nanoTime();
    enter();
    try {
      if (!device.zero(offset, length, mayUnmap, onlyFast)) {
        return false;
      }
    } finally {
      gate.leave();
    }
    meter.record(DiskMeter.Request.ZERO, start, length);
    return true;
  }

  @Override
  public void discard(long offset, long length) throws IOException {
    limiter.admit(0);
    long start = System.nanoTime();
    enter();
    try {
      device.discard(offset, length);
    } finally {
      gate.leave();
    }
    meter.record(DiskMeter.Request.TRIM, start, length);
  }

  @Override
  public Extent status(long offset, long maxLength) throws IOException {
    return device.status(offset, maxLength);
  }

  @Override
  public List<String> bitmaps() {
    return device.bitmaps();
  }

  @Override
  public @Nullable DirtyRange nextDirty(String bitmap, long offset) throws IOException {
    return device.nextDirty(bitmap, offset);
  }
}
