// SPDX-License-Identifier: Apache-2.0
package io.varve.vhost;

import io.varve.ffi.ipc.MemoryFile;
import io.varve.ffi.ipc.SharedMemory;
import java.io.IOException;
import java.nio.ByteBuffer;

/// The memory in which the queues record their requests in flight. The front end keeps it across
/// restarts of the back end, so its layout must stay. It has one [InflightLog] for each queue.
record InflightArea(SharedMemory bytes, int queues, int queueSize) implements AutoCloseable {
  // Offsets in the payload, after the area's size and offset.
  private static final int QUEUES = 16;
  private static final int QUEUE_SIZE = 18;

  /// The size of the area that a `GET_INFLIGHT_FD` or `SET_INFLIGHT_FD` describes.
  static long size(Message message) throws ProtocolException {
    int queues = message.payload().getShort(QUEUES);
    int queueSize = message.payload().getShort(QUEUE_SIZE);
    if (queues < 1
        || queues > BlockConfig.MAX_QUEUES
        || queueSize < 1
        || queueSize > SplitRing.MAX_SIZE) {
      throw message.invalid("cannot track %d queues of size %d".formatted(queues, queueSize));
    }
    return queues * InflightLog.bytes(queueSize);
  }

  static InflightArea map(Message message) throws IOException {
    ByteBuffer payload = message.payload();
    long size = size(message);
    long offset = payload.getLong(Long.BYTES);
    if (payload.getLong(0) != size || offset % Long.BYTES != 0) {
      throw message.invalid("the area was created by another kind of back end");
    }
    try (MemoryFile file = MemoryFile.adopt(message.descriptor())) {
      SharedMemory bytes = file.map(offset, size);
      if (!bytes.isSealed()) {
        bytes.close();
        throw message.invalid("the area is not the one that GET_INFLIGHT_FD returned");
      }
      return new InflightArea(bytes, payload.getShort(QUEUES), payload.getShort(QUEUE_SIZE));
    }
  }

  InflightLog log(int queue, int ringSize) throws BrokenRingException {
    if (queue >= queues || ringSize > queueSize) {
      throw new BrokenRingException("the inflight area is too small for the ring");
    }
    long stride = InflightLog.bytes(queueSize);
    return new InflightLog(bytes.slice(queue * stride, stride), ringSize);
  }

  @Override
  public void close() {
    bytes.close();
  }
}
