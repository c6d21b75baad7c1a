// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import io.varve.nbd.Export;
import java.io.IOException;
import java.nio.ByteBuffer;

/// A disk from the byte `start` on, read-only. It serves programs that take no offset of a
/// partition.
record TailExport(Export disk, long start) implements Export {
  @Override
  public long size() throws IOException {
    return disk.size() - start;
  }

  @Override
  public boolean readOnly() {
    return true;
  }

  @Override
  public void read(long offset, ByteBuffer dst) throws IOException {
    disk.read(start + offset, dst);
  }

  @Override
  public void write(long offset, ByteBuffer src) {
    throw new UnsupportedOperationException("read-only");
  }

  @Override
  public boolean zero(long offset, long length, boolean mayPunch, boolean onlyFast) {
    throw new UnsupportedOperationException("read-only");
  }

  @Override
  public void trim(long offset, long length) {
    throw new UnsupportedOperationException("read-only");
  }

  @Override
  public void flush() {}

  @Override
  public void close() throws IOException {
    disk.close();
  }
}
