// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import io.varve.nbd.Export;
import io.varve.server.disk.DiskMeter.Request;
import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// A disk for one connection, with its requests measured.
final class MeteredExport implements Export {
  private final Export disk;
  private final DiskMeter meter;
  private final String description;
  private final Closeable closed;
  private final @Nullable UnflushedWrites unflushed;

  /// @param unflushed notes each change; null where nothing can be changed
  /// @param closed called once, when the connection ends
  MeteredExport(
      Export disk,
      DiskMeter meter,
      @Nullable UnflushedWrites unflushed,
      String description,
      Closeable closed) {
    this.disk = disk;
    this.unflushed = unflushed;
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
    lives();
    disk.write(offset, src);
    changed(offset, length);
    meter.took(Request.WRITE, start, length);
  }

  @Override
  public void flush() throws IOException {
    long start = System.nanoTime();
    if (unflushed != null) {
      unflushed.flush();
    } else {
      disk.flush();
    }
    meter.took(Request.FLUSH, start, 0);
  }

  @Override
  public boolean zero(long offset, long length, boolean mayPunch, boolean onlyFast)
      throws IOException {
    long start = System.nanoTime();
    lives();
    boolean done = disk.zero(offset, length, mayPunch, onlyFast);
    if (done) {
      changed(offset, length);
      meter.took(Request.ZERO, start, length);
    }
    return done;
  }

  @Override
  public void trim(long offset, long length) throws IOException {
    long start = System.nanoTime();
    lives();
    disk.trim(offset, length);
    if (unflushed != null) {
      unflushed.discarded(offset, length);
    }
    meter.took(Request.TRIM, start, length);
  }

  /// The times of the layers tell whether they were written to after the server's end.
  private void lives() {
    if (unflushed != null) {
      unflushed.lives();
    }
  }

  private void changed(long offset, long length) throws IOException {
    if (unflushed != null) {
      unflushed.changed(offset, length);
    }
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
