// SPDX-License-Identifier: Apache-2.0
package io.varve.vhost;

import java.nio.ByteBuffer;

/// A decoded virtio-blk request (virtio 1.2, section 5.2.6). Its range is inside the disk, and its
/// buffers are inside guest memory.
sealed interface BlockRequest {
  int OK = 0;
  int IO_ERROR = 1;
  int UNSUPPORTED = 2;

  record Read(long offset, int length, ByteBuffer[] targets) implements BlockRequest {}

  record Write(long offset, ByteBuffer[] sources) implements BlockRequest {}

  record Flush() implements BlockRequest {}

  record Discard(long offset, long length) implements BlockRequest {}

  record WriteZeroes(long offset, long length, boolean mayUnmap) implements BlockRequest {}

  /// Asks for the serial number.
  record GetId(int length, ByteBuffer[] targets) implements BlockRequest {}

  /// A request that is answered without the device.
  record Answered(int status) implements BlockRequest {}
}
