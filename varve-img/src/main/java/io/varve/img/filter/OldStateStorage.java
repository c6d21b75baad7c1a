// SPDX-License-Identifier: Apache-2.0
package io.varve.img.filter;

import io.varve.image.UnsupportedImageException;
import io.varve.image.storage.Storage;
import io.varve.image.storage.internal.ForwardingStorage;
import java.io.IOException;
import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;

/// `snapshot-access`: the disk as it was when the `copy-before-write` beneath was opened. It takes
/// no changes, and without such a node beneath it is nothing that can be read.
public final class OldStateStorage extends ForwardingStorage {
  private final @Nullable BeforeWriteStorage copies;

  public OldStateStorage(Storage inner) {
    super(inner);
    this.copies = inner instanceof BeforeWriteStorage before ? before : null;
  }

  @Override
  public void read(long position, ByteBuffer dst) throws IOException {
    if (copies == null) {
      throw refused("no copy-before-write lies beneath, whose old state could be read");
    }
    copies.readOld(position, dst);
  }

  @Override
  public void write(long position, ByteBuffer src) throws IOException {
    throw refused("an old state does not change");
  }

  @Override
  public void zero(long position, long length) throws IOException {
    throw refused("an old state does not change");
  }

  @Override
  public void zeroReserved(long position, long length) throws IOException {
    zero(position, length);
  }

  @Override
  public boolean punch(long position, long length) throws IOException {
    throw refused("an old state does not change");
  }

  @Override
  public void truncate(long size) throws IOException {
    throw refused("an old state does not change");
  }

  private IOException refused(String why) {
    return new UnsupportedImageException(name() + ": " + why);
  }
}
