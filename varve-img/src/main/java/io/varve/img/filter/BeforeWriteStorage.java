// SPDX-License-Identifier: Apache-2.0
package io.varve.img.filter;

import io.varve.image.storage.Storage;
import io.varve.image.storage.internal.ForwardingStorage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.BitSet;
import java.util.concurrent.locks.ReentrantLock;

/// `copy-before-write`: what lies in the place of a change is copied to a target first, so that
/// both together still have the disk as it was when this was opened.
///
/// **Threads.** As [Storage] demands; changes come one after the other.
public final class BeforeWriteStorage extends ForwardingStorage {
  /// The least that is copied at once.
  public static final int LEAST_UNIT = 64 << 10;

  private final Storage target;
  private final int unit;
  private final boolean goesOn;
  private final BitSet copied = new BitSet();
  private final ReentrantLock lock = new ReentrantLock();
  private boolean broken;

  /// Takes both over.
  ///
  /// @param unit what is copied at once, bytes
  /// @param goesOn where the copy fails, the old state is lost and the change is made
  public BeforeWriteStorage(Storage inner, Storage target, int unit, boolean goesOn) {
    super(inner);
    this.target = target;
    this.unit = unit;
    this.goesOn = goesOn;
  }

  private interface Change {
    void make() throws IOException;
  }

  private void change(long position, long length, Change change) throws IOException {
    lock.lock();
    try {
      save(position, Math.min(position + length, size()));
      change.make();
    } finally {
      lock.unlock();
    }
  }

  private void save(long position, long end) throws IOException {
    try {
      for (long at = position - position % unit; at < end && !broken; at += unit) {
        int index = Math.toIntExact(at / unit);
        if (!copied.get(index)) {
          ByteBuffer old = ByteBuffer.allocate((int) Math.min(unit, size() - at));
          super.read(at, old);
          target.write(at, old.flip());
          copied.set(index);
        }
      }
    } catch (IOException e) {
      if (!goesOn) {
        throw e;
      }
      broken = true;
    }
  }

  /// Reads the disk as it was when this was opened.
  ///
  /// @throws IOException if that state is lost
  void readOld(long position, ByteBuffer dst) throws IOException {
    lock.lock();
    try {
      if (broken) {
        throw new IOException(name() + ": the old state is lost: a copy of it failed");
      }
      int limit = dst.limit();
      for (long at = position; dst.position() < limit; ) {
        int length = (int) Math.min(limit - dst.position(), unit - at % unit);
        dst.limit(dst.position() + length);
        if (copied.get((int) (at / unit))) {
          target.read(at, dst);
        } else {
          super.read(at, dst);
        }
        at += length;
        dst.limit(limit);
      }
    } finally {
      lock.unlock();
    }
  }

  @Override
  public void write(long position, ByteBuffer src) throws IOException {
    change(position, src.remaining(), () -> super.write(position, src));
  }

  @Override
  public void zero(long position, long length) throws IOException {
    change(position, length, () -> super.zero(position, length));
  }

  @Override
  public void zeroReserved(long position, long length) throws IOException {
    change(position, length, () -> super.zeroReserved(position, length));
  }

  @Override
  public boolean punch(long position, long length) throws IOException {
    boolean[] done = new boolean[1];
    change(position, length, () -> done[0] = super.punch(position, length));
    return done[0];
  }

  @Override
  public void discard(long position, long length) throws IOException {
    change(position, length, () -> inner().discard(position, length));
  }

  @Override
  public void truncate(long size) throws IOException {
    change(size, Math.max(0, size() - size), () -> super.truncate(size));
  }

  @Override
  public void flush() throws IOException {
    target.flush();
    super.flush();
  }

  @Override
  public void close() throws IOException {
    try (target) {
      super.close();
    }
  }
}
