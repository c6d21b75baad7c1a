// SPDX-License-Identifier: Apache-2.0
package io.varve.vhost;

import java.io.IOException;

/// The front end has violated the vhost-user protocol. Its connection is closed.
final class ProtocolException extends IOException {
  private static final long serialVersionUID = 1L;

  ProtocolException(String message) {
    super(message);
  }
}
