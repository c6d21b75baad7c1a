// SPDX-License-Identifier: Apache-2.0
package io.varve.img.filter;

import io.varve.image.storage.Storage;
import io.varve.image.storage.internal.ForwardingStorage;
import io.varve.img.ImgException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.concurrent.locks.ReentrantLock;

/// `blklogwrites`: whatever is written, discarded and flushed is written down in a [WriteLog] too,
/// in whole sectors of the log.
///
/// **Threads.** As [Storage] demands; changes come one after the other, as they stand in the log.
public final class LoggingStorage extends ForwardingStorage {
  /// QEMU's default for the entries between two superblocks.
  public static final long DEFAULT_INTERVAL = 4096;

  private final WriteLog log;
  private final ReentrantLock lock = new ReentrantLock();
  private boolean changed;

  private LoggingStorage(Storage inner, WriteLog log) {
    super(inner);
    this.log = log;
  }

  /// Takes both over, unless it throws.
  ///
  /// @param sector the log's unit, bytes
  /// @param interval entries after which the log's superblock is written
  public static LoggingStorage begin(Storage inner, Storage log, long sector, long interval)
      throws ImgException {
    return new LoggingStorage(inner, WriteLog.begin(log, sector, interval));
  }

  /// As [#begin], going on behind what the log has.
  public static LoggingStorage append(Storage inner, Storage log, long interval)
      throws ImgException, IOException {
    return new LoggingStorage(inner, WriteLog.append(log, interval));
  }

  @Override
  public void write(long position, ByteBuffer src) throws IOException {
    lock.lock();
    try {
      ByteBuffer sectors = src.duplicate();
      int length = src.remaining();
      super.write(position, src);
      changed = true;
      long first = position - position % log.sector();
      long end = Math.ceilDiv(position + length, log.sector()) * log.sector();
      if (first != position || end != position + length) {
        sectors = ByteBuffer.allocate(Math.toIntExact(end - first));
        super.read(first, sectors);
        sectors.flip();
      }
      log.written(first, sectors);
    } finally {
      lock.unlock();
    }
  }

  /// Zeros of whole sectors take no space in the log where its store has holes.
  @Override
  public void zero(long position, long length) throws IOException {
    long end = position + length;
    long first = Math.ceilDiv(position, log.sector()) * log.sector();
    long last = end - end % log.sector();
    if (first >= last) {
      write(position, ByteBuffer.allocate((int) length));
      return;
    }
    if (position < first) {
      write(position, ByteBuffer.allocate((int) (first - position)));
    }
    lock.lock();
    try {
      super.zero(first, last - first);
      changed = true;
      log.zeroed(first, last - first);
    } finally {
      lock.unlock();
    }
    if (last < end) {
      write(last, ByteBuffer.allocate((int) (end - last)));
    }
  }

  @Override
  public void zeroReserved(long position, long length) throws IOException {
    zero(position, length);
  }

  /// Nothing: a replay of the log need not find zeros after a discard.
  @Override
  public boolean punch(long position, long length) {
    return false;
  }

  @Override
  public void discard(long position, long length) throws IOException {
    long first = Math.ceilDiv(position, log.sector()) * log.sector();
    long last = (position + length) / log.sector() * log.sector();
    if (first >= last) {
      return;
    }
    lock.lock();
    try {
      inner().discard(first, last - first);
      changed = true;
      log.discarded(first, last - first);
    } finally {
      lock.unlock();
    }
  }

  @Override
  public void flush() throws IOException {
    lock.lock();
    try {
      super.flush();
      if (changed) {
        changed = false;
        log.flushed();
      }
    } finally {
      lock.unlock();
    }
  }

  @Override
  public void close() throws IOException {
    try {
      log.close();
    } finally {
      super.close();
    }
  }
}
