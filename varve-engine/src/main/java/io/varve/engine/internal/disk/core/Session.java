// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.core;

import io.varve.engine.DiskSession;
import io.varve.engine.InvalidRequestException;
import io.varve.engine.ProblemCode;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.access.open.Sources;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.model.DiskIo;
import io.varve.image.GuestOffset;
import io.varve.image.Layer;
import io.varve.image.LayerExtent;
import io.varve.image.WritableLayer.ZeroMode;
import io.varve.image.chain.ChainExtent;
import io.varve.image.qcow2.InternalSnapshot;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.storage.internal.IoCounters;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;

/// An open disk or snapshot. Its image locks exclude operations that would change its files.
final class Session implements DiskSession {
  private final Context context;
  private final UUID disk;
  private final Sources.Opened opened;
  private final IoCounters host;
  private final GuestCounters guest = new GuestCounters();
  private final @Nullable KeptReads kept;
  private final AtomicBoolean closed = new AtomicBoolean();

  Session(Context context, DiskRow disk, Sources.Opened opened, IoCounters host) {
    this.context = context;
    this.disk = disk.id();
    this.opened = opened;
    this.host = host;
    this.kept = KeptReads.of(context, disk, opened.chain());
    opened.follow();
  }

  Sources.Opened opened() {
    return opened;
  }

  @Override
  public long size() {
    return opened.chain().size();
  }

  @Override
  public boolean writable() {
    return opened.chain().writable();
  }

  @Override
  public void read(long offset, ByteBuffer dst) {
    int length = dst.remaining();
    requireInside(offset, length);
    Problems.guard(() -> {
      opened.chain().read(GuestOffset.of(offset), dst);
      guest.read(length);
      if (kept != null) {
        kept.read(offset, length);
      }
      return true;
    });
  }

  @Override
  public void write(long offset, ByteBuffer src) {
    int length = src.remaining();
    requireInside(offset, length);
    Problems.guard(() -> {
      opened.chain().write(GuestOffset.of(offset), src);
      guest.write(length);
      return true;
    });
  }

  @Override
  public void zero(long offset, long length) {
    requireInside(offset, length);
    Problems.guard(() -> {
      opened.chain().zero(GuestOffset.of(offset), length, ZeroMode.UNMAP);
      guest.write(length);
      return true;
    });
  }

  @Override
  public void discard(long offset, long length) {
    requireInside(offset, length);
    Problems.guard(() -> {
      opened.chain().discard(GuestOffset.of(offset), length);
      guest.discard();
      return true;
    });
  }

  @Override
  public void flush() {
    Problems.guard(() -> {
      if (writable()) {
        opened.chain().flush();
        guest.flush();
      }
      return true;
    });
  }

  /// The bytes that writing a range would allocate: those that the top layer has not allocated, or
  /// shares with an internal snapshot.
  long newBytes(long offset, long length) throws IOException {
    List<Layer> inside = new ArrayList<>();
    if (opened.chain().top() instanceof Qcow2Layer top) {
      for (InternalSnapshot one : top.snapshots().list()) {
        inside.add(top.snapshots().view(one));
      }
    }
    long sum = 0;
    for (long at = offset; at < offset + length; ) {
      ChainExtent extent = opened.chain().where(GuestOffset.of(at), offset + length - at);
      long end = extent.end();
      boolean own = extent.depth() == 0 && extent.hostOffset() >= 0;
      for (Layer view : inside) {
        if (own && at < view.size()) {
          long most = Math.min(end, view.size()) - at;
          LayerExtent there = view.lookup(GuestOffset.of(at), most);
          end = there.end();
          own = there.hostOffset() != extent.hostOffset();
        }
      }
      sum += own ? 0 : end - at;
      at = end;
    }
    return sum;
  }

  void requireInside(long offset, long length) {
    if (offset < 0 || length < 0 || offset > size() || length > size() - offset) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_REQUEST,
          "the range of "
              + length
              + " bytes at "
              + offset
              + " extends beyond the disk's "
              + size()
              + " bytes",
          "Stay within its size, or grow the disk first: varve disk resize.");
    }
  }

  @Override
  public DiskIo io() {
    return new DiskIo(guest.now(), GuestCounters.host(host.snapshot()));
  }

  @Override
  public void close() {
    if (!closed.compareAndSet(false, true)) {
      return;
    }
    Problems.guard(() -> {
      if (kept != null) {
        kept.close();
      }
      opened.close();
      DiskIo io = io();
      context.write(tx -> tx.addDiskIo(disk, io));
      return true;
    });
  }
}
