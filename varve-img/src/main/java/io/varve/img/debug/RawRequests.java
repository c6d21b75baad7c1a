// SPDX-License-Identifier: Apache-2.0
package io.varve.img.debug;

import io.varve.image.storage.Storage;
import io.varve.image.storage.StorageEvent;
import io.varve.image.storage.internal.ForwardingStorage;
import java.io.IOException;
import java.nio.ByteBuffer;

/// The file of a raw disk, whose reads and writes have names that [DebugRules] may ask for.
public final class RawRequests extends ForwardingStorage {
  private RawRequests(Storage inner) {
    super(inner);
  }

  /// The storage itself where nobody listens.
  public static Storage named(Storage file) {
    return file.listens() ? new RawRequests(file) : file;
  }

  @Override
  public void read(long position, ByteBuffer dst) throws IOException {
    announce(StorageEvent.READ_AIO);
    super.read(position, dst);
  }

  @Override
  public void write(long position, ByteBuffer src) throws IOException {
    announce(StorageEvent.WRITE_AIO);
    super.write(position, src);
  }

  @Override
  public void discard(long position, long length) throws IOException {
    inner().discard(position, length);
  }

  @Override
  public void zeroReserved(long position, long length) throws IOException {
    inner().zeroReserved(position, length);
  }
}
