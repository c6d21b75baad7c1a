// SPDX-License-Identifier: Apache-2.0
package io.varve.image.chain.io;

import io.varve.ffi.IoVector;
import io.varve.image.storage.io.PendingWrite;
import java.io.IOException;
import org.jspecify.annotations.Nullable;

/// The chain operations that a block device and read-ahead use. Thread-safe.
public interface ChainIo {
  long size();

  boolean isDirect();

  /// Looks a range up, and may wait for metadata.
  ReadPlan plan(long offset, long length) throws IOException;

  /// Like [#plan], but returns null instead of waiting.
  @Nullable ReadPlan cachedPlan(long offset, long length) throws IOException;

  /// Reads a range, bypassing read-ahead.
  void read(long offset, IoVector target) throws IOException;

  /// True if a write is expected to end in the page cache without waiting.
  boolean isWriteQuick(long offset, long length) throws IOException;

  /// Prepares a direct write that changes no index. Null if it needs the blocking call.
  @Nullable PendingWrite prepareWrite(long offset, IoVector source) throws IOException;

  ReadAhead readAhead();
}
