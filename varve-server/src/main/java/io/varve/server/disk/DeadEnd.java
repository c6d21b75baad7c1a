// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import io.varve.nbd.Export;
import java.io.IOException;
import java.nio.ByteBuffer;

/// What a guest gets in the place of a disk that has another content than it remembers. Each
/// request fails, so that none keeps the VM from being stopped and reset.
record DeadEnd(long size) implements Export {
  private static IOException failure() {
    return new IOException("the guest must be reset: its disk was reverted to a snapshot");
  }

  @Override
  public boolean readOnly() {
    return false;
  }

  @Override
  public void read(long offset, ByteBuffer dst) throws IOException {
    throw failure();
  }

  @Override
  public void write(long offset, ByteBuffer src) throws IOException {
    throw failure();
  }

  /// Nothing was written.
  @Override
  public void flush() {}

  @Override
  public boolean zero(long offset, long length, boolean mayPunch, boolean onlyFast)
      throws IOException {
    throw failure();
  }

  @Override
  public void trim(long offset, long length) throws IOException {
    throw failure();
  }

  @Override
  public void close() {}
}
