// SPDX-License-Identifier: Apache-2.0
package io.varve.server.auth;

import io.varve.server.http.HttpExchange;

/// Identifies the caller of a request. Thread-safe.
@FunctionalInterface
public interface Authenticator {
  /// @throws ApiException with the status 401 or 429
  Login authenticate(HttpExchange exchange);

  /// For the Unix socket, which admits only the server's user and root.
  static Authenticator unixSocket() {
    return new SocketAuthenticator(System.getProperty("user.name", ""));
  }
}
