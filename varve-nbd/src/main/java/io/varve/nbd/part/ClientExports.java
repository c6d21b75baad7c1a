// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd.part;

import io.varve.image.device.DeviceClient;
import io.varve.nbd.Exports;
import io.varve.nbd.Peer;
import java.io.IOException;

/// Exports whose owner keeps its own list of clients. The server calls this `open` instead of
/// [Exports#open].

public interface ClientExports extends Exports {
  Opened open(String name, DeviceClient client) throws IOException;

  @Override
  default Opened open(String name, Peer peer) throws IOException {
    throw new IOException("the export '" + name + "' needs a client connection");
  }
}
