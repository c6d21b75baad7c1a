// SPDX-License-Identifier: Apache-2.0
package io.varve.api;

@Doc("How a request arrives.")
public enum Channel {
  /// A command that runs the operation in its own process.
  COMMAND,

  /// The server's Unix socket.
  SOCKET,

  /// The network, with a token.
  NETWORK,

  /// A schedule.
  SCHEDULE,
  /// The console, with a login from `varve console`.
  CONSOLE
}
