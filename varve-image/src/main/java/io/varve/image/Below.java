// SPDX-License-Identifier: Apache-2.0
package io.varve.image;

import java.io.IOException;
import java.nio.ByteBuffer;

/// A read-only view of the backing chain of a layer that is being modified.
public interface Below {
  /// No backing file: everything reads as zeros.
  Below NOTHING =
      new Below() {
        private static final byte[] ZEROS = new byte[8192];

        @Override
        public boolean isNothing() {
          return true;
        }

        @Override
        public void read(GuestOffset at, ByteBuffer dst) {
          while (dst.hasRemaining()) {
            dst.put(ZEROS, 0, Math.min(dst.remaining(), ZEROS.length));
          }
        }

        @Override
        public boolean readsAsZero(GuestOffset at, long length) {
          return true;
        }
      };

  /// True if there is no backing file.
  boolean isNothing();

  /// True if the backing file is, or may be, larger than `size`. Growing a disk of that size must
  /// then mask the backing data in the added range.
  default boolean reachesBehind(long size) {
    return !isNothing();
  }

  /// Fills `dst`. Bytes beyond the end of the backing file read as zeros.
  void read(GuestOffset at, ByteBuffer dst) throws IOException;

  /// True if the range is known to read as zero from the indexes alone, without reading data.
  boolean readsAsZero(GuestOffset at, long length) throws IOException;

  /// Like [#readsAsZero], but also true for data clusters that were preallocated and never written.
  default boolean showsZero(GuestOffset at, long length) throws IOException {
    return readsAsZero(at, length);
  }

  /// Like [#readsAsZero], but does not query the file system for holes in raw files.
  default boolean knownAsZero(GuestOffset at, long length) throws IOException {
    return readsAsZero(at, length);
  }
}
