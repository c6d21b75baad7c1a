// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import io.varve.image.device.BlockDevice;
import java.io.IOException;
import java.nio.ByteBuffer;

/// Replaces a disk that differs from what its guest has cached. Requests fail at once, because QEMU
/// can be neither paused nor reset while one is pending.
///
/// @param flushFails true if acknowledged writes were lost
record FailingDevice(long size, String reason, boolean flushFails) implements BlockDevice {
  @Override
  public boolean readOnly() {
    return false;
  }

  @Override
  public void read(long offset, ByteBuffer... targets) throws IOException {
    throw new IOException(reason);
  }

  @Override
  public void write(long offset, ByteBuffer... sources) throws IOException {
    throw new IOException(reason);
  }

  @Override
  public void flush() throws IOException {
    if (flushFails) {
      throw new IOException(reason);
    }
  }

  @Override
  public boolean zero(long offset, long length, boolean mayUnmap, boolean onlyFast)
      throws IOException {
    throw new IOException(reason);
  }

  @Override
  public void discard(long offset, long length) throws IOException {
    throw new IOException(reason);
  }

  @Override
  public Extent status(long offset, long maxLength) throws IOException {
    throw new IOException(reason);
  }
}
