// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.integrity;

import java.nio.ByteBuffer;

/// One direct buffer of [Blocks#BATCH] bytes for each thread that reads layers, so that a pass over
/// thousands of layers does not wait for the garbage collector to free them.
final class ReadBuffer {
  private static final ThreadLocal<ByteBuffer> BUFFER =
      ThreadLocal.withInitial(() -> ByteBuffer.allocateDirect(Blocks.BATCH));

  private ReadBuffer() {}

  static ByteBuffer get() {
    return BUFFER.get().clear();
  }
}
