// SPDX-License-Identifier: Apache-2.0
package io.varve.server.remote;

import java.net.URLDecoder;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;

/// The names that the server and its clients agree on. `docs/http-api.md` describes them.
public final class ApiProtocol {
  public static final String BASE_PATH = "/api/v1";
  public static final String EVENT_STREAM = "text/event-stream";

  /// A header with percent-encoded warnings, separated by commas.
  public static final String WARNINGS = "Varve-Warnings";

  /// Followed by the percent-encoded file name, in `Content-Disposition`.
  public static final String ATTACHMENT = "attachment; filename*=UTF-8''";

  /// Begins the detail of the problem for a route that the server does not have.
  public static final String NO_ROUTE = "no such resource: ";

  // The names of events.
  public static final String STARTED = "started";
  public static final String PROGRESS = "progress";
  public static final String WARNING = "warning";
  public static final String RESULT = "result";
  public static final String PROBLEM = "problem";
  public static final String GAP = "gap";

  private ApiProtocol() {}

  /// Percent-encodes text for a header.
  public static String encode(String text) {
    return URLEncoder.encode(text, StandardCharsets.UTF_8).replace("+", "%20").replace("*", "%2A");
  }

  public static String decode(String text) {
    return URLDecoder.decode(text, StandardCharsets.UTF_8);
  }
}
