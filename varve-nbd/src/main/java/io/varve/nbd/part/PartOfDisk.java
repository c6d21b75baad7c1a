// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd.part;

import io.varve.nbd.Export;
import java.io.IOException;
import java.nio.ByteBuffer;

/// A disk from an offset on, for clients that take no offset themselves. It offers no resize.
public final class PartOfDisk extends ForwardingExport {
  private final long start;
  private final boolean writeThrough;

  /// @param writeThrough what is changed is durable before the client hears of it
  public PartOfDisk(Export disk, long start, boolean writeThrough) {
    super(disk);
    this.start = start;
    this.writeThrough = writeThrough;
  }

  @Override
  public boolean resizable() {
    return false;
  }

  @Override
  public void resize(long size) {
    throw new UnsupportedOperationException("resize");
  }

  @Override
  public long size() throws IOException {
    return disk.size() - start;
  }

  @Override
  public void read(long offset, ByteBuffer dst) throws IOException {
    disk.read(start + offset, dst);
  }

  private void changed() throws IOException {
    if (writeThrough) {
      disk.flush();
    }
  }

  @Override
  public void write(long offset, ByteBuffer src) throws IOException {
    disk.write(start + offset, src);
    changed();
  }

  @Override
  public boolean zero(long offset, long length, boolean mayPunch, boolean onlyFast)
      throws IOException {
    boolean done = disk.zero(start + offset, length, mayPunch, onlyFast);
    changed();
    return done;
  }

  @Override
  public void trim(long offset, long length) throws IOException {
    disk.trim(start + offset, length);
    changed();
  }

  @Override
  public void cache(long offset, long length) throws IOException {
    disk.cache(start + offset, length);
  }

  @Override
  public void status(String context, long offset, long length, StatusSink sink) throws IOException {
    disk.status(context, start + offset, length, sink);
  }
}
