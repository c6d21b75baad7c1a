// SPDX-License-Identifier: Apache-2.0
package io.varve.server.console;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import io.varve.server.http.HttpExchange;
import java.util.Locale;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/// One listener as browsers see it, and the checks against requests that other sites cause.
///
/// @param names the host names that browsers may use; `*.` stands for one label. An IP address is
///   always accepted, because DNS rebinding needs a name
public record Site(boolean https, int port, Set<String> names) {
  /// Has the [page's key][PageKeys]. Another origin cannot set it without a CORS preflight, which
  /// the server never grants.
  static final String PAGE_HEADER = "X-Varve-Console";

  private static final Pattern HOST = Pattern.compile("([a-z0-9._-]+|\\[[0-9a-f:.]+])(:\\d+)?");
  private static final Pattern ADDRESS = Pattern.compile("(\\d{1,3}\\.){3}\\d{1,3}|\\[.*");

  /// Browsers do not separate cookies by port, so the name does.
  String cookieName() {
    return (https ? "__Host-" : "") + "varve-" + port;
  }

  /// @throws ApiException if the request is addressed to another host name
  void requireOwnHost(HttpExchange exchange) {
    Matcher host = HOST.matcher(host(exchange));
    if (!host.matches() || !isOwn(host.group(1))) {
      throw forbidden(
          "the Host header does not name this server",
          "Use its IP address, or one of these names: " + String.join(", ", new TreeSet<>(names)));
    }
  }

  private boolean isOwn(String name) {
    return ADDRESS.matcher(name).matches()
        || names.contains(name)
        || names.contains(name.replaceFirst("^[^.]+\\.", "*."));
  }

  /// For a request that a cookie authenticates, or that sets one.
  ///
  /// @throws ApiException if another site may have caused it
  void requireOwnPage(HttpExchange exchange) {
    requireOwnHost(exchange);
    String origin = exchange.header("Origin");
    String source = exchange.header("Sec-Fetch-Site");
    boolean foreign =
        (origin != null
                && !origin.equalsIgnoreCase((https ? "https://" : "http://") + host(exchange)))
            || (source != null && !source.equals("same-origin") && !source.equals("none"));
    if (foreign || (!exchange.method().equals("GET") && exchange.header(PAGE_HEADER) == null)) {
      throw forbidden(
          "a console login is valid only for requests of the console's own page",
          "Programs use a token: varve token create NAME --role ROLE");
    }
  }

  private static String host(HttpExchange exchange) {
    return Objects.requireNonNullElse(exchange.header("Host"), "").toLowerCase(Locale.ROOT);
  }

  private static ApiException forbidden(String detail, String cure) {
    return new ApiException(Problem.of(403, "forbidden", detail, cure));
  }
}
