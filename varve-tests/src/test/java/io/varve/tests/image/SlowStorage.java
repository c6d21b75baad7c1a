// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.image;

import io.varve.image.storage.Storage;
import io.varve.image.storage.internal.ForwardingStorage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.SplittableRandom;
import java.util.concurrent.locks.LockSupport;

/// A storage whose writes and flushes give other threads the time to go on. What they write during
/// a flush may be durable after it, or not.
final class SlowStorage extends ForwardingStorage {
  private static final long FLUSH_NANOS = 200_000;
  private static final long WRITE_NANOS = 20_000;

  private final SplittableRandom random;

  SlowStorage(Storage inner, long seed) {
    super(inner);
    this.random = new SplittableRandom(seed);
  }

  private void letOthersGoOn(long most) {
    long nanos;
    synchronized (random) {
      nanos = random.nextInt(4) == 0 ? 0 : random.nextLong(most);
    }
    LockSupport.parkNanos(nanos);
  }

  @Override
  public void write(long position, ByteBuffer src) throws IOException {
    letOthersGoOn(WRITE_NANOS);
    super.write(position, src);
  }

  @Override
  public void flush() throws IOException {
    letOthersGoOn(FLUSH_NANOS);
    super.flush();
    letOthersGoOn(FLUSH_NANOS);
  }
}
