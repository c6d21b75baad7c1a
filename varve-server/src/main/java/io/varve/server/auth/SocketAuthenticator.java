// SPDX-License-Identifier: Apache-2.0
package io.varve.server.auth;

import io.varve.api.ApiException;
import io.varve.api.Channel;
import io.varve.ops.auth.Caller;
import io.varve.server.http.HttpExchange;
import io.varve.server.remote.ApiProtocol;
import java.util.regex.Pattern;

/// Treats every client of the Unix socket as the server's user, and notes the login that it
/// reports.
final class SocketAuthenticator implements Authenticator {
  private static final String HEADER = "Varve-Reported-Login";

  /// Nothing that could break or reorder a line of the audit log.
  private static final Pattern LOGIN = Pattern.compile("[^\\p{C}\\p{Zl}\\p{Zp}]{1,128}");

  private final Caller user;

  SocketAuthenticator(String user) {
    this.user = Caller.trusted(user, Channel.SOCKET);
  }

  @Override
  public Login authenticate(HttpExchange exchange) {
    String header = exchange.header(HEADER);
    return new Login(header == null ? user : user.reporting(parse(header)), () -> {}, () -> {});
  }

  private static String parse(String header) {
    String login;
    try {
      login = ApiProtocol.decode(header);
    } catch (IllegalArgumentException _) {
      throw malformed();
    }
    if (!LOGIN.matcher(login).matches()) {
      throw malformed();
    }
    return login;
  }

  private static ApiException malformed() {
    return ApiException.usage(
        "the header " + HEADER + " is malformed",
        "Send 1 to 128 printable characters, percent-encoded.");
  }
}
