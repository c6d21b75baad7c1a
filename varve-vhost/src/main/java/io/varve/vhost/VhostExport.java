// SPDX-License-Identifier: Apache-2.0
package io.varve.vhost;

import io.varve.image.device.BlockDevice;
import io.varve.image.device.DeviceClient;
import java.io.IOException;

/// The disk behind one socket of a [VhostServer]. Thread-safe.
@FunctionalInterface
public interface VhostExport {
  /// Called for each connection, before its first message. It may block.
  ///
  /// @throws IOException to refuse the client. The protocol cannot tell it why, so the message is
  ///   only logged.
  Opened open(DeviceClient client) throws IOException;

  /// @param device gets buffers in guest memory, which the guest may change during a request
  /// @param serial the guest sees its first 20 bytes as the disk's serial number
  /// @param release runs once, after the connection's last request
  record Opened(BlockDevice device, String serial, Runnable release) {}
}
