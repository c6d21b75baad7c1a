// SPDX-License-Identifier: Apache-2.0
package io.varve.vhost;

import io.varve.ffi.ipc.Descriptor;
import java.nio.ByteBuffer;
import java.util.List;

/// A request of the front end. Closing it closes the descriptors that were not adopted.
///
/// @param payload little-endian, and at least [MessageType#minPayload] bytes long
record Message(
    MessageType type, boolean needsReply, ByteBuffer payload, List<Descriptor> descriptors)
    implements AutoCloseable {

  /// The message's only descriptor.
  Descriptor descriptor() throws ProtocolException {
    if (descriptors.size() != 1) {
      throw invalid("expected 1 descriptor, found " + descriptors.size());
    }
    return descriptors.getFirst();
  }

  ProtocolException invalid(String reason) {
    return new ProtocolException(type + ": " + reason);
  }

  @Override
  public void close() {
    descriptors.forEach(Descriptor::close);
  }
}
