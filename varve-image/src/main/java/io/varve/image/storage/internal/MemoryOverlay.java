// SPDX-License-Identifier: Apache-2.0
package io.varve.image.storage.internal;

import io.varve.image.storage.ReadOnlyStorageException;
import io.varve.image.storage.Storage;
import io.varve.image.storage.StorageCapabilities;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Map;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/// A storage whose changes stay in memory, on top of one that is never written. It owns that one.
///
/// **Threads.** One until [#seal()], then any.
public final class MemoryOverlay implements Storage {
  private static final int PAGE = 4096;

  /// Shared by all pages that contain only zeros, as most of a new L2 table does.
  private static final byte[] ZERO_PAGE = new byte[PAGE];

  private final Storage base;
  private final TreeMap<Long, byte[]> pages = new TreeMap<>();
  private long minimumSize;
  private volatile boolean sealed;

  public MemoryOverlay(Storage base) {
    this.base = base;
  }

  /// Makes it read-only.
  public void seal() {
    sealed = true;
  }

  @Override
  public String name() {
    return base.name();
  }

  @Override
  public long size() throws IOException {
    return Math.max(base.size(), minimumSize);
  }

  @Override
  public void read(long position, ByteBuffer dst) throws IOException {
    int start = dst.position();
    long end = position + dst.remaining();
    base.read(position, dst);
    for (Map.Entry<Long, byte[]> page : pages.subMap(position & -PAGE, end).entrySet()) {
      long from = Math.max(position, page.getKey());
      int length = (int) (Math.min(end, page.getKey() + PAGE) - from);
      dst.put(start + (int) (from - position), page.getValue(), (int) (from % PAGE), length);
    }
  }

  @Override
  public void write(long position, ByteBuffer src) throws IOException {
    truncate(position + src.remaining());
    for (long at = position; src.hasRemaining(); ) {
      byte[] page = new byte[PAGE];
      int length = Math.min(src.remaining(), PAGE - (int) (at % PAGE));
      if (length < PAGE) {
        read(at & -PAGE, ByteBuffer.wrap(page));
      }
      src.get(page, (int) (at % PAGE), length);
      pages.put(at & -PAGE, Zeros.only(ByteBuffer.wrap(page)) ? ZERO_PAGE : page);
      at += length;
    }
  }

  @Override
  public void flush() {}

  /// Never shrinks the storage.
  @Override
  public void truncate(long size) throws IOException {
    if (sealed) {
      throw new ReadOnlyStorageException(name());
    }
    minimumSize = Math.max(minimumSize, size);
  }

  @Override
  public boolean punch(long position, long length) {
    return false;
  }

  @Override
  public void zero(long position, long length) throws IOException {
    Zeros.write(this, position, length);
  }

  @Override
  public long allocatedBytes() throws IOException {
    return base.allocatedBytes();
  }

  @Override
  public @Nullable DataRange nextData(long position) throws IOException {
    DataRange stored = base.nextData(position);
    Long page = pages.ceilingKey(position & -PAGE);
    if (page == null
        || position >= size()
        || (stored != null && stored.position() <= Math.max(page, position))) {
      return stored;
    }
    long from = Math.max(page, position);
    return new DataRange(from, Math.min(page + PAGE, size()) - from);
  }

  @Override
  public StorageCapabilities capabilities() {
    return base.capabilities();
  }

  @Override
  public boolean readOnly() {
    return sealed;
  }

  @Override
  public void close() throws IOException {
    base.close();
  }
}
