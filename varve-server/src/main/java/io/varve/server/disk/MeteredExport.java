// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import io.varve.nbd.Export;
import io.varve.server.disk.DiskMeter.Request;
import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;

/// A disk for one connection, with its requests measured.
final class MeteredExport implements Export {
  private final Export disk;
  private final DiskMeter meter;
  private final String description;
  private final Closeable closed;

  /// @param closed called once, when the connection ends
  MeteredExport(Export disk, DiskMeter meter, String description, Closeable closed) {
    this.disk = disk;
    this.meter = meter;
    this.description = description;
    this.closed = closed;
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
    long start = System.nanoTime();
    int length = dst.remaining();
    disk.read(offset, dst);
    meter.took(Request.READ, start, length);
  }

  @Override
  public void write(long offset, ByteBuffer src) throws IOException {
    long start = System.nanoTime();
    int length = src.remaining();
    disk.write(offset, src);
    meter.took(Request.WRITE, start, length);
  }

  @Override
  public void flush() throws IOException {
    long start = System.nanoTime();
    disk.flush();
    meter.took(Request.FLUSH, start, 0);
  }

  @Override
  public boolean zero(long offset, long length, boolean mayPunch, boolean onlyFast)
      throws IOException {
    long start = System.nanoTime();
    boolean done = disk.zero(offset, length, mayPunch, onlyFast);
    if (done) {
      meter.took(Request.ZERO, start, length);
    }
    return done;
  }

  @Override
  public void trim(long offset, long length) throws IOException {
    long start = System.nanoTime();
    disk.trim(offset, length);
    meter.took(Request.TRIM, start, length);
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
  public String description() {
    return description;
  }

  @Override
  public void close() throws IOException {
    closed.close();
  }
}
