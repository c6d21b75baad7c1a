// SPDX-License-Identifier: Apache-2.0
package io.varve.vhost;

/// A virtqueue is malformed, so that not even an error can be returned. The queue stops until the
/// guest resets the device. The connection stays, since a reconnect would find the same ring.
final class BrokenRingException extends Exception {
  private static final long serialVersionUID = 1L;

  BrokenRingException(String message) {
    super(message);
  }
}
