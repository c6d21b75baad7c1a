// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd.part;

import io.varve.image.device.BlockDevice;
import io.varve.image.qcow2.DirtyBitmaps.DirtyRange;
import io.varve.nbd.Export;
import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.stream.Stream;

/// The NBD front end of a [BlockDevice], for one connection.
public final class DeviceExport implements Export {
  /// The limit for one cache request, because the server waits for requests when it stops.
  private static final long MAX_CACHED = 32 << 20;

  private final BlockDevice device;
  private final String description;
  private final Closeable onClose;

  /// @param onClose called when the connection no longer uses the device
  public DeviceExport(BlockDevice device, String description, Closeable onClose) {
    this.device = device;
    this.description = description;
    this.onClose = onClose;
  }

  public BlockDevice device() {
    return device;
  }

  @Override
  public long size() {
    return device.size();
  }

  @Override
  public boolean readOnly() {
    return device.readOnly();
  }

  @Override
  public void read(long offset, ByteBuffer dst) throws IOException {
    device.read(offset, dst);
  }

  @Override
  public void write(long offset, ByteBuffer src) throws IOException {
    device.write(offset, src);
  }

  @Override
  public void flush() throws IOException {
    device.flush();
  }

  @Override
  public boolean zero(long offset, long length, boolean mayPunch, boolean onlyFast)
      throws IOException {
    return device.zero(offset, length, mayPunch, onlyFast);
  }

  @Override
  public void trim(long offset, long length) throws IOException {
    device.discard(offset, length);
  }

  /// Reads the range into the host's page cache.
  @Override
  public void cache(long offset, long length) throws IOException {
    long end = offset + Math.min(length, MAX_CACHED);
    ByteBuffer piece = ByteBuffer.allocate(64 << 10);
    for (long at = offset; at < end; at += piece.capacity()) {
      read(at, piece.clear().limit((int) Math.min(piece.capacity(), end - at)));
    }
  }

  @Override
  public List<String> contexts() {
    return Stream.concat(
            Stream.of(ALLOCATION, DEPTH), device.bitmaps().stream().map(BITMAP::concat))
        .toList();
  }

  @Override
  public void status(String context, long offset, long length, StatusSink sink) throws IOException {
    long end = offset + length;
    if (context.startsWith(BITMAP)) {
      dirty(context.substring(BITMAP.length()), offset, end, sink);
      return;
    }
    boolean depth = context.equals(DEPTH);
    long at = offset;
    while (at < end) {
      BlockDevice.Extent extent = device.status(at, end - at);
      long allocation = extent.zero() ? HOLE | ZERO : 0;
      if (!sink.stretch(extent.length(), depth ? extent.depth() : allocation)) {
        return;
      }
      at += extent.length();
    }
  }

  private void dirty(String bitmap, long offset, long end, StatusSink sink) throws IOException {
    long at = offset;
    while (at < end) {
      DirtyRange dirty = device.nextDirty(bitmap, at);
      long start = dirty == null ? end : Math.min(end, dirty.start());
      if (start > at && !sink.stretch(start - at, 0)) {
        return;
      }
      at = start;
      if (at < end && dirty != null) {
        long until = Math.min(end, dirty.end());
        if (!sink.stretch(until - at, DIRTY)) {
          return;
        }
        at = until;
      }
    }
  }

  @Override
  public boolean multiConnection() {
    return true;
  }

  @Override
  public String description() {
    return description;
  }

  @Override
  public void close() throws IOException {
    onClose.close();
  }
}
