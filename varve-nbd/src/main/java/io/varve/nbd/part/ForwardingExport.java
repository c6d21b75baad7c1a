// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd.part;

import io.varve.nbd.BlockSizes;
import io.varve.nbd.Export;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;

/// Passes each call on to another export. A subclass overrides the calls that it changes.
public abstract class ForwardingExport implements Export {
  protected final Export disk;

  protected ForwardingExport(Export disk) {
    this.disk = disk;
  }

  @Override
  public long size() throws IOException {
    return disk.size();
  }

  @Override
  public boolean readOnly() {
    return disk.readOnly();
  }

  @Override
  public void read(long offset, ByteBuffer dst) throws IOException {
    disk.read(offset, dst);
  }

  @Override
  public void write(long offset, ByteBuffer src) throws IOException {
    disk.write(offset, src);
  }

  @Override
  public void flush() throws IOException {
    disk.flush();
  }

  @Override
  public boolean zero(long offset, long length, boolean mayPunch, boolean onlyFast)
      throws IOException {
    return disk.zero(offset, length, mayPunch, onlyFast);
  }

  @Override
  public void trim(long offset, long length) throws IOException {
    disk.trim(offset, length);
  }

  @Override
  public boolean resizable() {
    return disk.resizable();
  }

  @Override
  public void resize(long size) throws IOException {
    disk.resize(size);
  }

  @Override
  public void cache(long offset, long length) throws IOException {
    disk.cache(offset, length);
  }

  @Override
  public List<String> contexts() throws IOException {
    return disk.contexts();
  }

  @Override
  public void status(String context, long offset, long length, StatusSink sink) throws IOException {
    disk.status(context, offset, length, sink);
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
