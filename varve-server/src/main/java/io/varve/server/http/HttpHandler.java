// SPDX-License-Identifier: Apache-2.0
package io.varve.server.http;

import java.io.IOException;

/// Answers the requests of a listener. Each request has its own thread, which may block.
public interface HttpHandler {
  /// Sends the whole response before it returns. An exception aborts a response that has begun.
  void handle(HttpExchange exchange) throws IOException;

  /// The `application/problem+json` body for a request that is malformed or exceeds a limit.
  byte[] problem(int status, String detail);
}
