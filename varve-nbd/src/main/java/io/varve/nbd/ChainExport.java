// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import io.varve.image.ExtentKind;
import io.varve.image.GuestOffset;
import io.varve.image.LayerFormat;
import io.varve.image.UnsupportedImageException;
import io.varve.image.WritableLayer.ZeroMode;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainExtent;
import io.varve.image.qcow2.DirtyBitmaps;
import io.varve.image.qcow2.DirtyBitmaps.DirtyRange;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.bitmap.BitmapState;
import io.varve.nbd.protocol.ErrorNumber;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/// An image with its bases as an export. The chain may get overlays and lose layers meanwhile.
///
/// Any number of connections may share one: a flush covers what all of them have written.
public final class ChainExport implements Export {
  /// Of one request. The server waits for requests when it ends.
  private static final long MOST_CACHED = 32 << 20;

  private final Chain disk;
  private final boolean readOnly;
  private final boolean owned;
  private final String description;
  private final Predicate<String> offered;

  /// Null if the disk cannot be resized.
  private final @Nullable SizeLimits limits;

  private ChainExport(
      Chain disk,
      boolean readOnly,
      boolean owned,
      String description,
      Predicate<String> offered,
      @Nullable SizeLimits limits) {
    this.disk = disk;
    this.description = description;
    this.offered = offered;
    this.readOnly = readOnly || !disk.writable();
    this.owned = owned;
    this.limits = limits;
  }

  /// The chain as it is; closing the export closes it.
  public static ChainExport of(Chain disk) {
    return new ChainExport(disk, false, true, "", _ -> true, null);
  }

  /// A chain that others use too, and that stays open.
  ///
  /// @param readOnly clients may not write, whatever the chain allows
  public static ChainExport shared(Chain disk, boolean readOnly) {
    return new ChainExport(disk, readOnly, false, "", _ -> true, null);
  }

  /// The same with a line about it for people.
  public ChainExport describedAs(String line) {
    return new ChainExport(disk, readOnly, owned, line, offered, limits);
  }

  /// The same with fewer contexts of block status.
  public ChainExport offering(Predicate<String> contexts) {
    return new ChainExport(disk, readOnly, owned, description, contexts, limits);
  }

  /// The same, and clients that may write may also change the size, in steps of 512 bytes.
  ///
  /// @param most bytes that the disk may grow to
  /// @param mayShrink clients may drop the end of the disk, also beneath other clients
  public ChainExport resizableUpTo(long most, boolean mayShrink) {
    return new ChainExport(
        disk, readOnly, owned, description, offered, new SizeLimits(most, mayShrink));
  }

  @Override
  public long size() {
    return disk.size();
  }

  @Override
  public boolean readOnly() {
    return readOnly;
  }

  @Override
  public void read(long offset, ByteBuffer dst) throws IOException {
    disk.read(GuestOffset.of(offset), dst);
  }

  @Override
  public void write(long offset, ByteBuffer src) throws IOException {
    disk.write(GuestOffset.of(offset), src);
  }

  @Override
  public void flush() throws IOException {
    if (disk.writable()) {
      disk.flush();
    }
  }

  @Override
  public boolean zero(long offset, long length, boolean mayPunch, boolean onlyFast)
      throws IOException {
    if (onlyFast && !zeroesFast()) {
      return false;
    }
    disk.zero(GuestOffset.of(offset), length, mayPunch ? ZeroMode.UNMAP : ZeroMode.KEEP);
    return true;
  }

  /// The index of version 3 notes zeros in a moment. A raw file needs a store that can punch.
  private boolean zeroesFast() throws IOException {
    return disk.top() instanceof Qcow2Layer layer
        ? layer.info().version() >= 3
        : disk.top().format() != LayerFormat.RAW || disk.top().storage().capabilities().punch();
  }

  @Override
  public void trim(long offset, long length) throws IOException {
    disk.discard(GuestOffset.of(offset), length);
  }

  @Override
  public boolean resizable() {
    return limits != null;
  }

  @Override
  public void resize(long size) throws IOException {
    if (limits == null || readOnly) {
      throw new NbdErrorException(ErrorNumber.EPERM, "the disk cannot be resized");
    }
    if (size == disk.size()) {
      return;
    }
    limits.require(disk.size(), size);
    try {
      disk.resize(size);
    } catch (UnsupportedImageException e) {
      NbdErrorException refusal =
          new NbdErrorException(ErrorNumber.EINVAL, "the image cannot have that size");
      refusal.initCause(e);
      throw refusal;
    }
  }

  /// Reads the range into the page cache of the host.
  @Override
  public void cache(long offset, long length) throws IOException {
    long end = offset + Math.min(length, MOST_CACHED);
    ByteBuffer piece = ByteBuffer.allocate(64 << 10);
    for (long at = offset; at < end; at += piece.capacity()) {
      read(at, piece.clear().limit((int) Math.min(piece.capacity(), end - at)));
    }
  }

  @Override
  public List<String> contexts() {
    List<String> names = new ArrayList<>(List.of(ALLOCATION, DEPTH));
    if (disk.top() instanceof Qcow2Layer layer) {
      for (BitmapState bitmap : layer.bitmaps().list()) {
        if (!bitmap.inconsistent()) {
          names.add(BITMAP + bitmap.name());
        }
      }
    }
    return names.stream().filter(offered).toList();
  }

  @Override
  public void status(String context, long offset, long length, StatusSink sink) throws IOException {
    if (context.startsWith(BITMAP)) {
      changed(context.substring(BITMAP.length()), offset, offset + length, sink);
      return;
    }
    boolean depth = context.equals(DEPTH);
    long at = offset;
    long end = offset + length;
    while (at < end) {
      ChainExtent extent = disk.where(GuestOffset.of(at), end - at);
      if (!sink.stretch(extent.length(), depth ? depthOf(extent) : allocationOf(extent))) {
        return;
      }
      at += extent.length();
    }
  }

  private static long depthOf(ChainExtent extent) {
    return extent.kind() == ExtentKind.NONE ? 0 : extent.depth() + 1L;
  }

  private static long allocationOf(ChainExtent extent) {
    return extent.readsAsZero() ? HOLE | ZERO : 0;
  }

  private void changed(String bitmap, long offset, long end, StatusSink sink) throws IOException {
    if (!(disk.top() instanceof Qcow2Layer layer)) {
      throw new IOException(disk.top().name() + ": has no bitmap '" + bitmap + "'");
    }
    DirtyBitmaps bitmaps = layer.bitmaps();
    long at = offset;
    while (at < end) {
      DirtyRange dirty = bitmaps.next(bitmap, at);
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
  public String description() {
    return description;
  }

  @Override
  public boolean multiConnection() {
    return true;
  }

  @Override
  public void close() throws IOException {
    if (owned) {
      disk.close();
    }
  }
}
