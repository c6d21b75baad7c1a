// SPDX-License-Identifier: Apache-2.0
package io.varve.server.console;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import io.varve.ops.json.ApiJson;
import io.varve.server.http.HttpExchange;
import io.varve.server.http.HttpHandler;
import java.io.IOException;
import java.util.List;
import java.util.regex.Pattern;

/// Serves the console's page, its logins and the manual, and passes other requests to the API.
public final class ConsoleHandler implements HttpHandler {
  private static final String PAGE_POLICY =
      "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self';"
          + " base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

  /// Nothing that the API returns may run or be framed, even if a browser does display it.
  private static final String DATA_POLICY = "default-src 'none'; frame-ancestors 'none'";

  /// The paths that the page's own router handles.
  private static final Pattern VIEW =
      Pattern.compile(
          "/(|login|protection|cluster|activity|(settings|backups|runs)(/.*)?|vms/.+|disks/.+)");

  private final ConsoleLogins logins;
  private final PageFiles files;
  private final ManualFiles manual = new ManualFiles();
  private final HttpHandler api;

  /// @param api authenticates its requests with `logins`
  public ConsoleHandler(ConsoleLogins logins, PageFiles files, HttpHandler api) {
    this.logins = logins;
    this.files = files;
    this.api = api;
  }

  @Override
  public void handle(HttpExchange exchange) throws IOException {
    exchange
        .setHeader("Content-Security-Policy", DATA_POLICY)
        .setHeader("Referrer-Policy", "same-origin")
        .setHeader("Cross-Origin-Opener-Policy", "same-origin")
        .setHeader("Cross-Origin-Resource-Policy", "same-origin");
    try {
      if (serve(exchange)) {
        return;
      }
    } catch (ApiException | IllegalArgumentException e) {
      Problem problem =
          e instanceof ApiException own
              ? own.problem()
              : Problem.of(400, "usage", "malformed query", null);
      exchange.send(
          problem.status(), "application/problem+json", ApiJson.compact(problem).getBytes(UTF_8));
      return;
    }
    api.handle(exchange);
  }

  private boolean serve(HttpExchange exchange) throws IOException {
    Site site = logins.site();
    String path = exchange.path();
    // Without TLS, nothing else stops a name that was rebound to this address.
    if (!site.https()) {
      site.requireOwnHost(exchange);
    }
    if (exchange.method().equals("POST") && (path.equals("/login") || path.equals("/logout"))) {
      site.requireOwnPage(exchange);
      String body = "{}";
      if (path.equals("/login")) {
        body = "{\"key\":\"%s\"}".formatted(logins.logInWithToken(exchange));
      } else {
        logins.logOut(exchange);
      }
      exchange.send(200, "application/json", body.getBytes(UTF_8));
      return true;
    }
    if (!exchange.method().equals("GET")) {
      return false;
    }
    if (!VIEW.matcher(path).matches()) {
      return files.sendAsset(exchange) || manual.send(exchange);
    }
    site.requireOwnHost(exchange);
    List<String> code = exchange.query().getOrDefault("code", List.of());
    String key =
        path.equals("/login") && code.size() == 1
            ? logins.logInWithCode(exchange, code.getFirst())
            : null;
    if (key != null) {
      // A browser sends a fragment to no server.
      exchange.setHeader("Location", "/#key=" + key).send(303, "text/plain", new byte[0]);
    } else {
      files.sendIndex(exchange.setHeader("Content-Security-Policy", PAGE_POLICY));
    }
    return true;
  }

  @Override
  public byte[] problem(int status, String detail) {
    return api.problem(status, detail);
  }
}
