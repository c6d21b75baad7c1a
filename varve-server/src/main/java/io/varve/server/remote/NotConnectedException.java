// SPDX-License-Identifier: Apache-2.0
package io.varve.server.remote;

import java.io.IOException;

/// No connection to the server was established, so nothing was sent.
public final class NotConnectedException extends IOException {
  private static final long serialVersionUID = 1L;

  public NotConnectedException(String message, IOException cause) {
    super(message, cause);
  }
}
