// SPDX-License-Identifier: Apache-2.0
package io.varve.image.storage.internal;

import io.varve.image.storage.Storage;
import io.varve.image.storage.StorageCapabilities;
import io.varve.image.storage.StorageEvent;
import java.io.IOException;
import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;

/// Delegates to another storage. Subclasses override selected methods.
public class ForwardingStorage implements Storage {
  private final Storage inner;

  public ForwardingStorage(Storage inner) {
    this.inner = inner;
  }

  /// Returns a view whose `close` leaves `storage` open, so that an image can be closed and
  /// reopened while its owner keeps the lock.
  public static Storage handleOn(Storage storage) {
    return new ForwardingStorage(storage) {
      @Override
      public void close() {}
    };
  }

  /// The delegate.
  public final Storage inner() {
    return inner;
  }

  @Override
  public String name() {
    return inner.name();
  }

  @Override
  public long size() throws IOException {
    return inner.size();
  }

  @Override
  public void read(long position, ByteBuffer dst) throws IOException {
    inner.read(position, dst);
  }

  @Override
  public void write(long position, ByteBuffer src) throws IOException {
    inner.write(position, src);
  }

  @Override
  public void flush() throws IOException {
    inner.flush();
  }

  @Override
  public void truncate(long size) throws IOException {
    inner.truncate(size);
  }

  @Override
  public boolean punch(long position, long length) throws IOException {
    return inner.punch(position, length);
  }

  @Override
  public void zero(long position, long length) throws IOException {
    inner.zero(position, length);
  }

  @Override
  public void reserve(long position, long length) throws IOException {
    inner.reserve(position, length);
  }

  @Override
  public long allocatedBytes() throws IOException {
    return inner.allocatedBytes();
  }

  @Override
  public boolean hidesHoles() {
    return inner.hidesHoles();
  }

  @Override
  public @Nullable DataRange nextData(long position) throws IOException {
    return inner.nextData(position);
  }

  @Override
  public StorageCapabilities capabilities() {
    return inner.capabilities();
  }

  @Override
  public boolean plain() {
    return inner.plain();
  }

  @Override
  public boolean readOnly() {
    return inner.readOnly();
  }

  @Override
  public boolean keepsUnflushed() {
    return inner.keepsUnflushed();
  }

  @Override
  public void announce(StorageEvent event) {
    inner.announce(event);
  }

  @Override
  public boolean listens() {
    return inner.listens();
  }

  @Override
  public boolean holdsUp() {
    return inner.holdsUp();
  }

  @Override
  public void close() throws IOException {
    inner.close();
  }
}
