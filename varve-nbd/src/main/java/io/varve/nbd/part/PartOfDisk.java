// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd.part;

import io.varve.nbd.BlockSizes;
import io.varve.nbd.Export;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;

/// A disk from an offset on, for clients that take no offset themselves. It offers no resize.
///
/// @param writeThrough what is changed is durable before the client hears of it
public record PartOfDisk(Export disk, long start, boolean writeThrough) implements Export {
  @Override
  public long size() throws IOException {
    return disk.size() - start;
  }

  @Override
  public boolean readOnly() {
    return disk.readOnly();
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
  public void flush() throws IOException {
    disk.flush();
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
  public List<String> contexts() throws IOException {
    return disk.contexts();
  }

  @Override
  public void status(String context, long offset, long length, StatusSink sink) throws IOException {
    disk.status(context, start + offset, length, sink);
  }

  @Override
  public boolean multiConnection() {
    return disk.multiConnection();
  }

  @Override
  public BlockSizes blockSizes() {
    return disk.blockSizes();
  }

  @Override
  public String description() {
    return disk.description();
  }

  @Override
  public void close() throws IOException {
    disk.close();
  }
}
