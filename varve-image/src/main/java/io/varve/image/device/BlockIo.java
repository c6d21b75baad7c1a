// SPDX-License-Identifier: Apache-2.0
package io.varve.image.device;

import java.io.IOException;
import java.nio.ByteBuffer;

/// The reads and writes of a [BlockDevice], which is all that a [RequestQueue] needs of it.
public interface BlockIo {
  /// Fills the buffers in order with consecutive bytes of the disk.
  void read(long offset, ByteBuffer... targets) throws IOException;

  /// Writes the remaining bytes of the buffers consecutively. Not atomic across buffers.
  void write(long offset, ByteBuffer... sources) throws IOException;

  /// Tries [#read] without waiting for a device, a lock or a limit. Called by [RequestQueue].
  default Attempt tryRead(long offset, ByteBuffer[] targets, AsyncIo async) throws IOException {
    return Attempt.WOULD_BLOCK;
  }

  /// Tries [#write] without waiting for a device, a lock or a limit. Called by [RequestQueue].
  default Attempt tryWrite(long offset, ByteBuffer[] sources, AsyncIo async) throws IOException {
    return Attempt.WOULD_BLOCK;
  }
}
