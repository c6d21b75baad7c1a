// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import io.varve.nbd.ClientOptions;
import io.varve.nbd.NbdAddress;
import io.varve.nbd.NbdClient;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.Random;
import java.util.concurrent.atomic.AtomicLong;

/// Writes numbered blocks to its part of a served disk, and reads them again. It reconnects after
/// an error. Like a VM it often repeats the failed request; otherwise it reads the range, and what
/// it sees there must stay.
final class SoakClient implements Runnable {
  static final int BLOCK = 4096;
  private static final int MOST_BLOCKS = 20;
  private static final long LONGEST_NANOS = 120_000_000_000L;

  private final NbdAddress address;
  private final int first;
  private final Random random;
  private final ByteBuffer buffer = ByteBuffer.allocateDirect(MOST_BLOCKS * BLOCK);
  private volatile boolean ending;
  private volatile boolean halted;
  private final AtomicLong errors = new AtomicLong();
  private final AtomicLong requests = new AtomicLong();
  private volatile long slowestNanos;
  private volatile Throwable failure;

  /// By block: the number of the last change that was answered, and of the last that was asked for.
  private final long[] answered;

  private final long[] asked;

  /// By block: the last change that made it zero.
  private final long[] zeroed;

  /// By block: the last change that a flush has covered.
  private long[] flushed;

  private long number;

  /// @param first block of its part
  SoakClient(String uri, int first, int blocks, long seed) {
    this.address = NbdAddress.parse(uri);
    this.first = first;
    this.random = new Random(seed);
    this.answered = new long[blocks];
    this.asked = new long[blocks];
    this.zeroed = new long[blocks];
    this.flushed = new long[blocks];
  }

  /// What the part may hold at an instant.
  ///
  /// @param least by block: changes up to this one are there
  record Moment(long[] least) {}

  synchronized Moment now() {
    return new Moment(answered.clone());
  }

  /// Judges what a snapshot has of this part.
  ///
  /// @param before taken before the snapshot was asked for
  /// @param disk the whole content
  synchronized void requireIn(byte[] disk, Moment before, String what) {
    ByteBuffer content = ByteBuffer.wrap(disk);
    for (int i = 0; i < asked.length; i++) {
      require(i, changeIn(content, (first + i) * BLOCK, i, what), before.least[i], what);
    }
  }

  /// Judges the disk after a power failure, and continues from what it contains. A block that was
  /// changed since the last flush may read as zero.
  synchronized void restartFrom(byte[] disk, String what) {
    ByteBuffer content = ByteBuffer.wrap(disk);
    for (int i = 0; i < asked.length; i++) {
      long found = changeIn(content, (first + i) * BLOCK, i, what);
      if (found == 0 && asked[i] > flushed[i]) {
        zeroed[i] = asked[i];
      }
      require(i, found, flushed[i], what);
      seen(i, found);
      flushed[i] = answered[i];
    }
    halted = false;
  }

  private long word(long change, int block) {
    return change << 16 | (first + block);
  }

  /// The change that wrote a block; 0 for zeros.
  private long changeIn(ByteBuffer content, int at, int block, String what) {
    long change = content.getLong(at) >>> 16;
    for (int j = 0; j < BLOCK; j += 8) {
      if (content.getLong(at + j) != (change == 0 ? 0 : word(change, block))) {
        throw new AssertionError(
            "%s: block %d has %#x at %d, and %#x at 0"
                .formatted(what, first + block, content.getLong(at + j), j, content.getLong(at)));
      }
    }
    return change;
  }

  private void require(int block, long found, long least, String what) {
    if (found == 0 ? zeroed[block] < least : found < least || found > asked[block]) {
      throw new AssertionError(
          "%s: block %d has change %d; expected %d to %d, last zeroed by %d"
              .formatted(what, first + block, found, least, asked[block], zeroed[block]));
    }
  }

  /// A read settles whether a failed change took effect.
  private void seen(int block, long found) {
    answered[block] = found == 0 ? zeroed[block] : found;
    asked[block] = answered[block];
    zeroed[block] = Math.min(zeroed[block], found == 0 ? zeroed[block] : found - 1);
  }

  @Override
  public void run() {
    try {
      serve();
    } catch (IOException | RuntimeException | Error e) {
      failure = e;
    }
  }

  /// Requests on one connection after the other, until the end.
  private void serve() throws IOException {
    Request request = null;
    long since = System.nanoTime();
    while (!halted) {
      try (NbdClient client =
          NbdClient.open(address, ClientOptions.readWrite().withConnections(1))) {
        while (!halted && (!ending || request != null)) {
          if (request == null) {
            request = next();
            since = System.nanoTime();
          }
          request.send(client);
          request = null;
          requests.incrementAndGet();
          slowestNanos = Math.max(slowestNanos, System.nanoTime() - since);
          Thread.sleep(1);
        }
        if (!halted) {
          client.flush();
        }
        return;
      } catch (IOException e) {
        errors.incrementAndGet();
        if (System.nanoTime() - since > LONGEST_NANOS) {
          throw e;
        }
        if (request instanceof Change change && random.nextBoolean()) {
          request = client -> check(client, change.at, change.length);
        }
        pause();
      } catch (InterruptedException e) {
        throw new IOException(e);
      }
    }
  }

  private static void pause() throws IOException {
    try {
      Thread.sleep(50);
    } catch (InterruptedException e) {
      throw new IOException(e);
    }
  }

  private interface Request {
    void send(NbdClient client) throws IOException;
  }

  private final class Change implements Request {
    private final int at;
    private final int length;
    private final boolean zero;
    private final long change;

    Change(int at, int length, boolean zero) {
      this.at = at;
      this.length = length;
      this.zero = zero;
      this.change = begin(at, length, zero);
    }

    @Override
    public void send(NbdClient client) throws IOException {
      long offset = (long) (first + at) * BLOCK;
      if (zero) {
        client.zero(offset, (long) length * BLOCK);
      } else {
        buffer.clear().limit(length * BLOCK);
        while (buffer.hasRemaining()) {
          buffer.putLong(word(change, at + buffer.position() / BLOCK));
        }
        client.write(offset, buffer.flip());
      }
      answered(at, length, change);
    }
  }

  private Request next() {
    int length = 1 + random.nextInt(MOST_BLOCKS);
    int at = random.nextInt(asked.length - length);
    int kind = random.nextInt(100);
    if (kind < 2) {
      return client -> {
        long[] covered = now().least;
        client.flush();
        flushed = covered;
      };
    }
    return kind < 30 ? client -> check(client, at, length) : new Change(at, length, kind < 42);
  }

  private synchronized long begin(int at, int length, boolean zero) {
    number++;
    Arrays.fill(asked, at, at + length, number);
    if (zero) {
      Arrays.fill(zeroed, at, at + length, number);
    }
    return number;
  }

  private synchronized void answered(int at, int length, long change) {
    Arrays.fill(answered, at, at + length, change);
  }

  private void check(NbdClient client, int at, int length) throws IOException {
    buffer.clear().limit(length * BLOCK);
    client.read((long) (first + at) * BLOCK, buffer);
    synchronized (this) {
      for (int i = at; i < at + length; i++) {
        long found = changeIn(buffer, (i - at) * BLOCK, i, address.toString());
        require(i, found, answered[i], address.toString());
        seen(i, found);
      }
    }
  }

  /// Stops without a flush, as a VM does when the power fails.
  void halt() {
    halted = true;
  }

  long errors() {
    return errors.get();
  }

  void end() {
    ending = true;
  }

  long requests() {
    return requests.get();
  }

  /// The longest that a request took since the last call, milliseconds.
  long slowestMillis() {
    long slowest = slowestNanos / 1_000_000;
    slowestNanos = 0;
    return slowest;
  }

  /// @throws AssertionError if it has ended in a failure
  void requireGood() {
    Throwable why = failure;
    if (why != null) {
      throw new AssertionError("a client has failed: " + why, why);
    }
  }
}
