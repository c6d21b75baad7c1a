// SPDX-License-Identifier: Apache-2.0
package io.varve.image;

import io.varve.image.storage.Storage;
import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/// One file of a backing chain. A layer reports and reads only the guest ranges that it holds
/// itself. It records the name of its backing file, but only the chain reads from that.
///
/// **Threads.** Thread-safe. Each call sees every change that returned before it began.
public interface Layer extends Closeable {
  /// The path, for messages.
  String name();

  LayerFormat format();

  /// Size of the disk that this layer describes, in bytes.
  long size();

  /// The backing file reference stored in the image.
  Optional<BackingReference> backing();

  /// Returns the extent that starts at `at`, limited to `maxLength` bytes and to [#size()].
  ///
  /// @throws IllegalArgumentException if `at` is not below the size or `maxLength` is not positive
  /// @throws CorruptImageException if the index is damaged there
  LayerExtent lookup(GuestOffset at, long maxLength) throws IOException;

  /// Like [#lookup], for speculative lookups. Returns null if the index is damaged, so that damage
  /// is reported only when the range is actually read.
  default @Nullable LayerExtent peek(GuestOffset at, long maxLength) throws IOException {
    return lookup(at, maxLength);
  }

  /// Reads the start of the range into `dst`, if this layer holds it.
  ///
  /// Returns n > 0 after reading n bytes, or -n, leaving `dst` unchanged, if the next n bytes are
  /// unallocated in this layer. n is at most `dst.remaining()`, and the range must end within
  /// [#size()]. The lookup and the read are atomic with respect to changes of the layer.
  long readHeld(GuestOffset at, ByteBuffer dst) throws IOException;

  /// True if the layer is open for writing; the layer is then a [WritableLayer].
  boolean writable();

  /// The underlying storage, for sizes and counters. Writing to it corrupts the layer.
  Storage storage();

  /// The storage that the host offsets of extents refer to: the image itself, or its external data
  /// file. Null if the data is encrypted.
  default @Nullable Storage mappedStorage() {
    return storage();
  }

  /// Like [#mappedStorage()], for a layer whose extents are stored in several files.
  default @Nullable Storage mappedStorage(LayerExtent extent) {
    return mappedStorage();
  }

  /// The allocation unit in bytes, such as a qcow2 cluster; 512 if the format has none.
  default int clusterSize() {
    return 512;
  }

  /// The subcluster size in bytes, or the cluster size if the layer has no subclusters.
  default int subclusterSize() {
    return clusterSize();
  }

  /// True if the index maps far more data than the file has allocated, which suggests metadata
  /// preallocation. It is then worth checking data extents for holes.
  default boolean seemsPreallocated() throws IOException {
    return false;
  }

  /// Closes the file. A writable layer is flushed first.
  @Override
  void close() throws IOException;
}
