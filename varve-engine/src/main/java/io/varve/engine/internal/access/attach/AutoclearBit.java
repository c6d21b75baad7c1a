// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.attach;

import io.varve.engine.internal.store.pool.Fence;
import io.varve.image.qcow2.format.FeatureBits;
import io.varve.image.qcow2.format.Header;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/// A bit in an active layer's header that a program clears when it opens the layer for writing. Raw
/// images and qcow2 version 2 have no such bits.
public enum AutoclearBit {
  /// The content is what the layer's guest last saw. Every writer clears it.
  UNWRITTEN(FeatureBits.UNWRITTEN),

  /// No other program has opened the layer for writing. The engine's own operations keep it.
  SEAL(FeatureBits.SEAL);

  private static final int QCOW2_MAGIC = 0x514649fb;
  private static final int HEADER_BYTES = Header.AUTOCLEAR_AT + Long.BYTES;

  private final long bit;

  AutoclearBit(long bit) {
    this.bit = bit;
  }

  /// Sets the bit durably. Returns false if the image has no autoclear bits.
  ///
  /// @throws io.varve.image.ImageInUseException if another program has the layer open
  public boolean set(Path layer) throws IOException {
    try (FileStorage file = Fence.openForWriting(layer, LockMode.WRITER)) {
      Long bits = autoclear(file);
      if (bits != null) {
        file.write(Header.AUTOCLEAR_AT, ByteBuffer.allocate(Long.BYTES).putLong(0, bits | bit));
        file.flush();
      }
      return bits != null;
    }
  }

  public boolean isSet(Path layer) throws IOException {
    try (FileStorage file = FileStorage.open(layer, FileAccess.READ_ONLY, LockMode.NONE)) {
      Long bits = autoclear(file);
      return bits != null && (bits & bit) != 0;
    }
  }

  private static @Nullable Long autoclear(FileStorage file) throws IOException {
    if (file.size() < HEADER_BYTES) {
      return null;
    }
    ByteBuffer header = ByteBuffer.allocate(HEADER_BYTES);
    file.read(0, header);
    boolean version3 = header.getInt(0) == QCOW2_MAGIC && header.getInt(Integer.BYTES) == 3;
    return version3 ? header.getLong(Header.AUTOCLEAR_AT) : null;
  }
}
