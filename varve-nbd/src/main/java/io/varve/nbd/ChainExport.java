// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import io.varve.image.UnsupportedImageException;
import io.varve.image.chain.Chain;
import io.varve.image.device.ChainDevice;
import io.varve.nbd.part.DeviceExport;
import io.varve.nbd.protocol.ErrorNumber;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/// An image with its bases as an export. The chain may get overlays and lose layers meanwhile.
///
/// Any number of connections may share one: a flush covers what all of them have written.
public final class ChainExport implements Export {
  private final Chain disk;
  private final DeviceExport device;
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
    this.device = new DeviceExport(new ChainDevice(disk, readOnly), description, () -> {});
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

  DeviceExport deviceExport() {
    return device;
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
    device.trim(offset, length);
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
    device.cache(offset, length);
  }

  @Override
  public List<String> contexts() {
    return device.contexts().stream().filter(offered).toList();
  }

  @Override
  public void status(String context, long offset, long length, StatusSink sink) throws IOException {
    device.status(context, offset, length, sink);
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
