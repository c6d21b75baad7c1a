// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.io;

import io.varve.ffi.IoVector;
import io.varve.image.Below;
import io.varve.image.LayerExtent;
import io.varve.image.storage.io.PendingWrite;
import java.io.IOException;
import org.jspecify.annotations.Nullable;

/// A layer's vectored and non-blocking operations, for its chain. Thread-safe.
public interface DataPath {
  /// Changes before any cluster is freed. Data that was read without the layer's lock is valid if
  /// the value is the same before the lookup and after the read.
  long generation();

  /// Like [io.varve.image.Layer#lookup], but returns null instead of waiting for I/O or a lock.
  @Nullable LayerExtent cachedLookup(long at, long maxLength) throws IOException;

  /// Like [io.varve.image.WritableLayer#write].
  void write(long at, IoVector source, Below below) throws IOException;

  /// Prepares a direct write that changes no index. Null if the write needs [#write].
  @Nullable PendingWrite prepareWrite(long at, IoVector source) throws IOException;

  /// False if a write would wait for a lock, a flush, or a read of metadata or old data.
  boolean isWriteQuick(long at, long length) throws IOException;
}
