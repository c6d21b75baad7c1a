// SPDX-License-Identifier: Apache-2.0
package io.varve.server.console;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import io.varve.server.http.HttpExchange;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/// Serves the built manual below `/manual/`, without a login. The launcher names its directory in
/// the property `varve.manual`.
final class ManualFiles {
  /// The console has the same origin, so the manual may send no requests.
  private static final String POLICY =
      "default-src 'none'; script-src 'self'; style-src 'self' 'unsafe-inline'; img-src 'self'"
          + " data:; base-uri 'none'; form-action 'none'; frame-src 'self'; frame-ancestors 'self'";

  /// A directory's name has no dot, so a path cannot leave the manual.
  private static final Pattern FILE =
      Pattern.compile("/manual/((?:[\\w-]+/){0,4}[\\w.-]+\\.(\\w+))");

  private static final Map<String, String> TYPES =
      Map.of(
          "html",
          "text/html; charset=utf-8",
          "js",
          "text/javascript; charset=utf-8",
          "css",
          "text/css; charset=utf-8",
          "svg",
          "image/svg+xml",
          "png",
          "image/png");

  private final Path folder = Path.of(System.getProperty("varve.manual", "manual"));

  /// Returns false if the request is not for the manual.
  ///
  /// @throws ApiException if the manual has no such file
  boolean send(HttpExchange exchange) throws IOException {
    String path = exchange.path();
    if (path.equals("/manual")) {
      exchange.setHeader("Location", "/manual/").send(303, "text/plain", new byte[0]);
      return true;
    }
    if (!path.startsWith("/manual/")) {
      return false;
    }
    Matcher name = FILE.matcher(path.endsWith("/") ? path + "index.html" : path);
    String type = name.matches() ? TYPES.get(name.group(2)) : null;
    if (type == null || !Files.isRegularFile(folder.resolve(name.group(1)))) {
      throw new ApiException(
          Files.isDirectory(folder)
              ? Problem.of(404, "not-found", "the manual has no such page", "Open /manual/.")
              : Problem.of(
                  404,
                  "not-found",
                  "the manual was not built",
                  "In the checkout, run dev/build-manual."));
    }
    // Streamed, because anybody may request the search index of several megabytes.
    try (InputStream in = Files.newInputStream(folder.resolve(name.group(1)))) {
      OutputStream out = exchange.setHeader("Content-Security-Policy", POLICY).stream(200, type);
      in.transferTo(out);
      out.close();
    }
    return true;
  }
}
