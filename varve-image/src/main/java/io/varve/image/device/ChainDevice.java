// SPDX-License-Identifier: Apache-2.0
package io.varve.image.device;

import io.varve.image.ExtentKind;
import io.varve.image.GuestOffset;
import io.varve.image.LayerFormat;
import io.varve.image.ReadOnlyImageException;
import io.varve.image.WritableLayer.ZeroMode;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainExtent;
import io.varve.image.qcow2.DirtyBitmaps.DirtyRange;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.bitmap.BitmapState;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// A chain as a block device. The caller owns the chain, which may gain and lose layers meanwhile.
public final class ChainDevice implements BlockDevice {
  private final Chain chain;
  private final boolean readOnly;

  /// @param readOnly refuse changes even if the chain is writable
  public ChainDevice(Chain chain, boolean readOnly) {
    this.chain = chain;
    this.readOnly = readOnly || !chain.writable();
  }

  @Override
  public long size() {
    return chain.size();
  }

  @Override
  public boolean readOnly() {
    return readOnly;
  }

  @Override
  public void read(long offset, ByteBuffer... targets) throws IOException {
    long at = offset;
    for (ByteBuffer target : targets) {
      int length = target.remaining();
      chain.read(GuestOffset.of(at), target);
      at += length;
    }
  }

  @Override
  public void write(long offset, ByteBuffer... sources) throws IOException {
    requireWritable();
    long at = offset;
    for (ByteBuffer source : sources) {
      int length = source.remaining();
      chain.write(GuestOffset.of(at), source);
      at += length;
    }
  }

  @Override
  public Attempt tryRead(long offset, ByteBuffer[] targets, AsyncIo async) throws IOException {
    read(offset, targets);
    return Attempt.DONE;
  }

  @Override
  public Attempt tryWrite(long offset, ByteBuffer[] sources, AsyncIo async) throws IOException {
    write(offset, sources);
    return Attempt.DONE;
  }

  private void requireWritable() throws ReadOnlyImageException {
    if (readOnly) {
      throw new ReadOnlyImageException(chain.top().name() + ": the disk is open read-only");
    }
  }

  @Override
  public void flush() throws IOException {
    if (chain.writable()) {
      chain.flush();
    }
  }

  @Override
  public boolean zero(long offset, long length, boolean mayUnmap, boolean onlyFast)
      throws IOException {
    requireWritable();
    if (onlyFast && !zeroesFast()) {
      return false;
    }
    chain.zero(GuestOffset.of(offset), length, mayUnmap ? ZeroMode.UNMAP : ZeroMode.KEEP);
    return true;
  }

  /// qcow2 version 3 records zeros in its index. A raw file needs hole punching.
  private boolean zeroesFast() throws IOException {
    return chain.top() instanceof Qcow2Layer layer
        ? layer.info().version() >= 3
        : chain.top().format() != LayerFormat.RAW || chain.top().storage().capabilities().punch();
  }

  @Override
  public void discard(long offset, long length) throws IOException {
    requireWritable();
    chain.discard(GuestOffset.of(offset), length);
  }

  @Override
  public Extent status(long offset, long maxLength) throws IOException {
    ChainExtent extent = chain.where(GuestOffset.of(offset), maxLength);
    int depth = extent.kind() == ExtentKind.NONE ? 0 : extent.depth() + 1;
    return new Extent(extent.length(), extent.readsAsZero(), depth);
  }

  @Override
  public List<String> bitmaps() {
    return chain.top() instanceof Qcow2Layer layer
        ? layer.bitmaps().list().stream()
            .filter(bitmap -> !bitmap.inconsistent())
            .map(BitmapState::name)
            .toList()
        : List.of();
  }

  @Override
  public @Nullable DirtyRange nextDirty(String bitmap, long offset) throws IOException {
    if (!(chain.top() instanceof Qcow2Layer layer)) {
      throw new IOException(chain.top().name() + ": has no bitmap '" + bitmap + "'");
    }
    return layer.bitmaps().next(bitmap, offset);
  }
}
