// SPDX-License-Identifier: Apache-2.0
package io.varve.image.device;

import java.io.IOException;

/// One client connection of a front end, as the owner of the device sees it. Thread-safe.

public interface DeviceClient {
  /// The protocol's name, such as `nbd`.
  String protocol();

  /// The ID of the client's process, or 0 if it is remote or in another PID namespace.
  long process() throws IOException;

  /// The ID of the client's user, or -1 if it is remote.
  default int user() throws IOException {
    return -1;
  }

  /// Closes the connection without waiting. The front end releases the device when the requests in
  /// flight have returned.
  void disconnect();

  /// Reports a change of [BlockDevice#size()] to the client, if the protocol can. Does not wait.
  default void resized() {}
}
