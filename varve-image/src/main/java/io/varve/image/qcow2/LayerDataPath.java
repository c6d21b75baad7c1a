// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2;

import io.varve.ffi.IoVector;
import io.varve.image.Below;
import io.varve.image.GuestOffset;
import io.varve.image.LayerExtent;
import io.varve.image.qcow2.bitmap.internal.BitmapStore;
import io.varve.image.qcow2.io.ClusterWriter.HostRange;
import io.varve.image.qcow2.io.DataPath;
import io.varve.image.qcow2.io.ImageParts;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.Storage;
import io.varve.image.storage.io.PendingWrite;
import java.io.IOException;
import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;

/// Vectored writes and non-blocking lookups of one layer. No data is transferred under the index
/// lock, so a slow device does not delay allocations.
final class LayerDataPath implements DataPath {
  /// Bounds the copy that copy-on-write and encryption need.
  private static final int MAX_PART = 1 << 20;

  private final Qcow2Layer layer;
  private final LayerLock lock;
  private final LayerLog log;
  private final BitmapStore bitmaps;
  private final @Nullable ImageParts parts;

  LayerDataPath(Qcow2Layer layer, LayerLog log, BitmapStore bitmaps, @Nullable ImageParts parts) {
    this.layer = layer;
    this.lock = layer.lock();
    this.log = log;
    this.bitmaps = bitmaps;
    this.parts = parts;
  }

  @Override
  public long generation() {
    return lock.exclusiveSteps() + (parts == null ? 0 : parts.dropped().drops());
  }

  @Override
  public @Nullable LayerExtent cachedLookup(long at, long maxLength) throws IOException {
    return lock.tryInData(() -> {
      if (layer.dead() || at >= layer.size() || !layer.map().isCached(at, maxLength)) {
        return null;
      }
      log.requireReadable();
      return layer.map().extentWithin(layer.size(), GuestOffset.of(at), maxLength);
    });
  }

  @Override
  public boolean isWriteQuick(long at, long length) throws IOException {
    if (parts == null
        || !layer.writable()
        || (plainFile() == null && !(layer.mappedStorage() instanceof FileStorage))
        || lock.isExclusiveWanted()
        || parts.full()
        || !parts.flushOrder().redo().isRecoverable()) {
      return false;
    }
    return Boolean.TRUE.equals(
        lock.tryInData(() ->
            layer.map().isCached(at, length)
                && (allocatesQuickly(at, length) || owns(at, length))));
  }

  @Override
  public @Nullable PendingWrite prepareWrite(long at, IoVector source) throws IOException {
    if (!layer.writable() || !(plainFile() instanceof FileStorage file)) {
      return null;
    }
    return lock.prepareBeside(() -> {
      HostRange range = lock.tryInData(() -> admitInPlace(at, source.length()));
      return range == null || range.length() < source.length()
          ? null
          : file.io().prepareWrite(range.host(), source);
    });
  }

  private @Nullable HostRange admitInPlace(long at, long length) throws IOException {
    // Recording a write in a bitmap may need I/O.
    if (!bitmaps.isEmpty() || !layer.map().isCached(at, length)) {
      return null;
    }
    layer.changes().admit(at, length);
    return layer.tree().writer().inPlace(at, length);
  }

  /// In QEMU's layout, an allocation may flush.
  private boolean allocatesQuickly(long at, long length) {
    return plainFile() != null
        && ((at | length) & (layer.subclusterSize() - 1)) == 0
        && layer.parts().flushOrder().redo().hasRoom();
  }

  private boolean owns(long at, long length) throws IOException {
    for (long done = 0; done < length; ) {
      HostRange range = layer.tree().writer().inPlace(at + done, length - done);
      if (range == null) {
        return false;
      }
      done += range.length();
    }
    return true;
  }

  /// Null if guest data cannot be written to the file as it is and concurrently.
  private @Nullable Storage plainFile() {
    return layer.parts().takesEpochsBeside() && !layer.storage().listens()
        ? layer.mappedStorage()
        : null;
  }

  @Override
  public void write(long at, IoVector source, Below below) throws IOException {
    GuestChanges changes = layer.changes();
    Storage file = plainFile();
    layer.flushes().retryGap();
    for (long done = 0; done < source.length(); ) {
      long position = at + done;
      IoVector part =
          source.slice(done, Math.min(source.length() - done, MAX_PART - position % MAX_PART));
      if (file == null) {
        changes.write(GuestOffset.of(position), contiguous(part), below);
        done += part.length();
      } else {
        long written = overwrite(changes, file, position, part);
        done += written > 0 ? written : allocate(changes, file, position, part, below);
      }
    }
    layer.flushes().bound();
  }

  /// Writes the beginning of `source` if that changes no index, and returns its length. Only an
  /// exclusive step frees a cluster that is writable in place, and it waits for this one.
  private long overwrite(GuestChanges changes, Storage file, long at, IoVector source)
      throws IOException {
    return lock.beside(() -> {
      HostRange range =
          lock.<@Nullable HostRange>inData(() -> {
            changes.admit(at, source.length());
            return layer.tree().writer().inPlace(at, source.length());
          });
      if (range == null) {
        return 0L;
      }
      try {
        file.write(range.host(), source.slice(0, range.length()));
      } finally {
        lock.changed();
      }
      return range.length();
    });
  }

  private static long allocate(
      GuestChanges changes, Storage file, long at, IoVector source, Below below)
      throws IOException {
    Placement.Content content =
        reservation -> {
          IoVector data = source.slice(0, reservation.length());
          if (reservation.isFilledByData()) {
            file.write(reservation.host(), data);
          } else {
            reservation.write(contiguous(data), below);
          }
        };
    return changes
        .placement()
        .claim(at, source.length(), () -> changes.writeAllocating(at, source.length(), content));
  }

  private static ByteBuffer contiguous(IoVector vector) {
    if (vector.count() == 1) {
      return vector.buffer(0);
    }
    ByteBuffer all = ByteBuffer.allocate((int) vector.length());
    vector.copyTo(all, 0);
    return all;
  }
}
