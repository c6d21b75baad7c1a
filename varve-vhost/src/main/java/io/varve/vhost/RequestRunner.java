// SPDX-License-Identifier: Apache-2.0
package io.varve.vhost;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.image.device.BlockDevice;
import io.varve.image.device.RequestQueue;
import io.varve.image.storage.NoSpaceException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Deque;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// Takes the requests of one ring to the device, and their results back. One thread uses it, and
/// runs all completions.
final class RequestRunner {
  /// Bounds a connection's memory and worker threads. Each queue may have one request more.
  static final int MAX_WAITING = 256;

  /// Completions are published after each batch, so that the guest can work during the next one.
  private static final int BATCH_REQUESTS = 16;

  private static final long BATCH_BYTES = 1 << 20;

  /// Copying this much from the page cache takes longer than waking a thread. While more requests
  /// are waiting, a second thread therefore takes some of these reads.
  private static final int LARGE_READ = 128 << 10;

  private static final int MAX_HANDED_OVER = 5;

  private static final long RETRY_NANOS = Duration.ofSeconds(1).toNanos();
  private static final long[] NOT_LOGGED = {};

  private final Session session;
  private final BlockDevice device;
  private final GuestMemory memory;
  private final @Nullable DirtyLog dirtyLog;
  private final boolean writeThrough;
  private final SplitRing ring;
  private final RequestQueue io;
  private final DescriptorChain chain;
  private final RequestDecoder decoder;

  /// Heads that are in flight for the guest and must be started again.
  private final Deque<Integer> resubmit;

  /// Heads that are waiting for free space. They are resubmitted at [#retryAt].
  private final List<Integer> parked = new ArrayList<>();

  private long retryAt;
  private boolean lastAttempt;
  private boolean abandoned;
  private @Nullable BrokenRingException broken;

  RequestRunner(Session session, Virtqueue.Shared shared, SplitRing ring, RequestQueue io)
      throws BrokenRingException {
    this.session = session;
    this.device = session.device();
    this.memory = shared.memory();
    this.dirtyLog = shared.dirtyLog();
    this.writeThrough = shared.features().writeThrough();
    this.ring = ring;
    this.io = io;
    this.chain = new DescriptorChain(memory);
    this.decoder = new RequestDecoder(device);
    this.resubmit = new ArrayDeque<>(ring.recover());
  }

  /// True if another request may start. Otherwise one of this queue's is about to complete.
  boolean hasRoom() {
    return io.inFlight() == 0 || session.waiting().get() < MAX_WAITING;
  }

  boolean hasResubmissions() {
    return !resubmit.isEmpty();
  }

  /// Starts some requests, and returns their number.
  int startBatch() throws BrokenRingException {
    if (!parked.isEmpty() && nanosUntilRetry() == 0) {
      unpark();
    }
    int count = 0;
    for (long bytes = 0; count < BATCH_REQUESTS && bytes < BATCH_BYTES && canStart(); count++) {
      submit(resubmit.isEmpty() ? ring.take() : resubmit.removeFirst());
      bytes += chain.readable() + chain.writable();
    }
    return count;
  }

  private boolean canStart() {
    return hasRoom() && (hasResubmissions() || ring.hasAvailable());
  }

  /// Runs the completions of finished requests, and returns their number.
  int complete() throws BrokenRingException {
    memory.checkFaults();
    int count = io.complete();
    if (broken != null) {
      throw broken;
    }
    return count;
  }

  /// Negative if no request is waiting for free space.
  long nanosUntilRetry() {
    return parked.isEmpty() ? -1 : Math.max(0, retryAt - System.nanoTime());
  }

  private void unpark() {
    resubmit.addAll(parked);
    parked.clear();
  }

  /// Completes every request that has been taken, with an error if there is still no space.
  void finish() throws BrokenRingException {
    lastAttempt = true;
    io.drain();
    unpark();
    while (!resubmit.isEmpty()) {
      if (!hasRoom()) {
        io.drain();
      }
      submit(resubmit.removeFirst());
    }
    io.drain();
  }

  /// From now on, completions leave guest memory alone.
  void abandon() {
    abandoned = true;
  }

  private void submit(int head) throws BrokenRingException {
    chain.read(ring.table(), head);
    long statusAddress = chain.lastAddress();
    GuestMemory.Region region = chain.writable() == 0 ? null : memory.find(statusAddress);
    if (region == null) {
      throw new BrokenRingException("a request has no status byte in guest memory");
    }
    BlockRequest request = decoder.decode(chain);
    memory.checkFaults();
    long[] ranges = dirtyLog == null ? NOT_LOGGED : chain.writableRanges();
    Pending pending = new Pending(head, region, statusAddress, ranges);
    switch (request) {
      case BlockRequest.Read read -> {
        pending.dataLength = read.length();
        if (read.length() >= LARGE_READ && io.inFlight() < MAX_HANDED_OVER && ring.hasAvailable()) {
          io.readOnSecondThread(device, read.offset(), read.targets(), pending);
        } else {
          io.read(device, read.offset(), read.targets(), pending);
        }
      }
      case BlockRequest.Write write when !writeThrough ->
          io.write(device, write.offset(), write.sources(), pending);
      case BlockRequest.Write write ->
          change(() -> device.write(write.offset(), write.sources()), pending);
      case BlockRequest.Discard range ->
          change(() -> device.discard(range.offset(), range.length()), pending);
      case BlockRequest.WriteZeroes range ->
          change(
              () -> device.zero(range.offset(), range.length(), range.mayUnmap(), false), pending);
      case BlockRequest.Flush _ -> io.run(device::flush, pending);
      case BlockRequest.GetId id -> {
        pending.dataLength = id.length();
        writeSerial(id);
        pending.answer(BlockRequest.OK);
      }
      case BlockRequest.Answered answered -> pending.answer(answered.status());
    }
    pending.started();
  }

  private void change(RequestQueue.Task change, Pending pending) {
    io.run(
        () -> {
          change.run();
          if (writeThrough) {
            device.flush();
          }
        },
        pending);
  }

  private void writeSerial(BlockRequest.GetId id) {
    byte[] serial = Arrays.copyOf(session.serial().getBytes(UTF_8), id.length());
    int at = 0;
    for (ByteBuffer target : id.targets()) {
      int length = target.remaining();
      target.put(serial, at, length);
      at += length;
    }
  }

  /// One request from its start to its completion.
  private final class Pending implements RequestQueue.Completion {
    private final int head;
    private final GuestMemory.Region statusRegion;
    private final long statusAddress;

    /// See [DescriptorChain#writableRanges].
    private final long[] ranges;

    private int dataLength;
    private boolean ended;
    private boolean counted;

    Pending(int head, GuestMemory.Region statusRegion, long statusAddress, long[] ranges) {
      this.head = head;
      this.statusRegion = statusRegion;
      this.statusAddress = statusAddress;
      this.ranges = ranges;
    }

    /// Requests that were served inline never touch the shared counter.
    void started() {
      if (!ended) {
        counted = true;
        session.waiting().incrementAndGet();
      }
    }

    @Override
    public void done(@Nullable Exception failure) {
      ended = true;
      if (counted) {
        session.waiting().decrementAndGet();
      }
      if (abandoned || (failure != null && session.connection().isClosing())) {
        // It stays in flight, and the next connection repeats it.
        return;
      }
      if (failure != null && lacksSpace(failure) && !lastAttempt) {
        park(failure);
        return;
      }
      if (failure != null) {
        String reason = failure instanceof IOException ? failure.getMessage() : failure.toString();
        session.log().accept("the guest got an I/O error: " + reason);
      }
      answer(failure == null ? BlockRequest.OK : BlockRequest.IO_ERROR);
    }

    /// QEMU never sees the error and cannot pause the guest, so the request waits instead.
    private void park(Exception failure) {
      session.log().accept("the guest is waiting for free space: " + failure.getMessage());
      if (parked.isEmpty()) {
        retryAt = System.nanoTime() + RETRY_NANOS;
      }
      parked.add(head);
    }

    void answer(int status) {
      ended = true;
      statusRegion.bytes().putByte(statusAddress - statusRegion.guest(), status);
      try {
        for (int i = 0; dirtyLog != null && i < ranges.length; i += 2) {
          dirtyLog.mark(ranges[i], ranges[i + 1]);
        }
        ring.complete(head, 1 + (status == BlockRequest.OK ? dataLength : 0));
      } catch (BrokenRingException e) {
        broken = e;
      }
      memory.checkFaults();
    }
  }

  private static boolean lacksSpace(@Nullable Throwable failure) {
    return failure != null
        && (failure instanceof NoSpaceException || lacksSpace(failure.getCause()));
  }
}
