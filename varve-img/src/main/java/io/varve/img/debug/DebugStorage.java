// SPDX-License-Identifier: Apache-2.0
package io.varve.img.debug;

import io.varve.image.storage.Storage;
import io.varve.image.storage.StorageEvent;
import io.varve.image.storage.internal.ForwardingStorage;
import java.io.IOException;
import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;

/// A storage whose requests [DebugRules] may fail or stop.
public final class DebugStorage extends ForwardingStorage {
  private final DebugRules rules;

  /// A request to change something has been made since the last flush, with success or without.
  private volatile boolean unflushed;

  private volatile boolean keptBack;

  /// @param inner the file
  DebugStorage(Storage inner, DebugRules rules) {
    super(inner);
    this.rules = rules;
  }

  public DebugRules rules() {
    return rules;
  }

  @Override
  public void announce(StorageEvent event) {
    boolean comes =
        switch (event) {
          case FLUSH_TO_OS -> rules.flushes();
          case FLUSH_TO_DISK -> rules.flushes() && rules.hasToFlush();
          default -> true;
        };
    if (comes) {
      rules.fire(event);
    }
  }

  @Override
  public boolean listens() {
    return true;
  }

  @Override
  public boolean holdsUp() {
    return rules.anyStands();
  }

  @Override
  public boolean keepsUnflushed() {
    return keptBack;
  }

  @Override
  public void read(long position, ByteBuffer dst) throws IOException {
    rules.check(RequestKind.READ, position, dst.remaining());
    super.read(position, dst);
  }

  @Override
  public void write(long position, ByteBuffer src) throws IOException {
    rules.fire(StorageEvent.PWRITEV);
    unflushed = true;
    rules.check(RequestKind.WRITE, position, src.remaining());
    super.write(position, src);
    rules.fire(StorageEvent.PWRITEV_DONE);
  }

  @Override
  public void zero(long position, long length) throws IOException {
    rules.fire(StorageEvent.PWRITEV_ZERO);
    unflushed = true;
    rules.check(RequestKind.WRITE_ZEROES, position, length);
    super.zero(position, length);
    rules.fire(StorageEvent.PWRITEV_DONE);
  }

  @Override
  public boolean punch(long position, long length) throws IOException {
    unflushed = true;
    rules.check(RequestKind.DISCARD, position, length);
    return super.punch(position, length);
  }

  @Override
  public void discard(long position, long length) throws IOException {
    unflushed = true;
    rules.check(RequestKind.DISCARD, position, length);
    inner().discard(position, length);
  }

  /// Space is set aside as zeros are written.
  @Override
  public void reserve(long position, long length) throws IOException {
    rules.fire(StorageEvent.PWRITEV_ZERO);
    unflushed = true;
    rules.check(RequestKind.WRITE_ZEROES, position, length);
    super.reserve(position, length);
    rules.fire(StorageEvent.PWRITEV_DONE);
  }

  @Override
  public void flush() throws IOException {
    if (unflushed) {
      // What is flushed already is not asked for again, as QEMU has it.
      keptBack = true;
      rules.check(RequestKind.FLUSH, 0, 0);
      keptBack = false;
      super.flush();
      unflushed = false;
    }
  }

  @Override
  public @Nullable DataRange nextData(long position) throws IOException {
    rules.check(RequestKind.BLOCK_STATUS, position, 1);
    return super.nextData(position);
  }
}
