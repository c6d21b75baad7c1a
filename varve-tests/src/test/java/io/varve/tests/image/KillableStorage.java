// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.image;

import io.varve.image.storage.Storage;
import io.varve.image.storage.internal.ForwardingStorage;
import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;

/// A handle on a storage, through which a layer can be ended as by `kill -9`.
class KillableStorage extends ForwardingStorage {
  private boolean killed;

  /// No [IOException], so that the layer does not react to it.
  private static final class Killed extends RuntimeException {
    private static final long serialVersionUID = 1L;
  }

  KillableStorage(Storage storage) {
    super(storage);
  }

  /// Releases what `owner` holds, and lets it change nothing.
  void kill(Closeable owner) throws IOException {
    synchronized (this) {
      killed = true;
    }
    try {
      owner.close();
    } catch (Killed _) {
      // It had something to write.
    }
  }

  /// Called before each change and flush, under the handle's monitor.
  void beforeChange() throws IOException {}

  private void change() throws IOException {
    if (killed) {
      throw new Killed();
    }
    beforeChange();
  }

  @Override
  public synchronized void write(long position, ByteBuffer src) throws IOException {
    change();
    super.write(position, src);
  }

  @Override
  public synchronized void flush() throws IOException {
    change();
    super.flush();
  }

  @Override
  public synchronized void truncate(long size) throws IOException {
    change();
    super.truncate(size);
  }

  @Override
  public synchronized boolean punch(long position, long length) throws IOException {
    change();
    return super.punch(position, length);
  }

  @Override
  public synchronized void zero(long position, long length) throws IOException {
    change();
    super.zero(position, length);
  }

  @Override
  public synchronized void reserve(long position, long length) throws IOException {
    change();
    super.reserve(position, length);
  }
}
