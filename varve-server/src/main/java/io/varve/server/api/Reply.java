// SPDX-License-Identifier: Apache-2.0
package io.varve.server.api;

import io.varve.engine.BusyException;
import io.varve.engine.InvalidRequestException;
import io.varve.engine.NotFoundException;
import io.varve.engine.VarveException;
import io.varve.server.client.JsonText;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;

/// An answer.
record Reply(int status, String type, String body, Map<String, String> headers) {
  private static final String JSON = "application/json";

  static Reply json(int status, Object value) {
    return new Reply(status, JSON, JsonText.of(value), Map.of());
  }

  static Reply text(String type, String text) {
    return new Reply(200, type, text, Map.of());
  }

  Reply at(String place) {
    return with("Location", place);
  }

  private Reply with(String header, String value) {
    return new Reply(status, type, body, Map.of(header, value));
  }

  static Reply wrongMethod(Request request, List<String> allowed) {
    String detail = request.path() + " does not accept " + request.method();
    return problem(405, "usage", detail, "Use " + String.join(" or ", allowed) + ".")
        .with("Allow", String.join(", ", allowed));
  }

  /// An error as RFC 9457 has it.
  ///
  /// @param code the word that the command line has for it
  /// @param cure what to do about it; may be empty
  static Reply problem(int status, String code, String detail, String cure) {
    Map<String, Object> problem = new LinkedHashMap<>();
    problem.put("type", "about:blank");
    problem.put("title", title(status));
    problem.put("status", status);
    problem.put("detail", detail);
    problem.put("code", code);
    if (!cure.isEmpty()) {
      problem.put("cure", cure);
    }
    return new Reply(status, "application/problem+json", JsonText.of(problem), Map.of());
  }

  static Reply problem(VarveException e) {
    int status =
        switch (e) {
          case NotFoundException _ -> 404;
          case InvalidRequestException _ -> 400;
          case BusyException _ -> 409;
          default -> 422;
        };
    String code = e.code().name().toLowerCase(Locale.ROOT).replace('_', '-');
    return problem(status, code, e.reason(), e.cure());
  }

  private static String title(int status) {
    return switch (status) {
      case 400 -> "Bad Request";
      case 404 -> "Not Found";
      case 405 -> "Method Not Allowed";
      case 409 -> "Conflict";
      case 422 -> "Unprocessable Content";
      case 503 -> "Service Unavailable";
      case 507 -> "Insufficient Storage";
      default -> "Internal Server Error";
    };
  }
}
