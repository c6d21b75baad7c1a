// SPDX-License-Identifier: Apache-2.0
package io.varve.api;

import com.fasterxml.jackson.annotation.JsonInclude;
import org.jspecify.annotations.Nullable;

/// An error, in the form of RFC 9457. In `detail` and `cure`, request fields are in backquotes.
@Doc("An error, in the form of RFC 9457.")
public record Problem(
    String type,
    String title,
    int status,
    @Doc("What went wrong.") String detail,
    @Doc("A stable word for programs, such as `disk-not-found`.") String code,
    @Doc("How to fix it.") @JsonInclude(JsonInclude.Include.NON_NULL) @Nullable String cure,
    @Doc("The exit code of the command line for this error.") int exitCode) {

  public static Problem of(int status, String code, String detail, @Nullable String cure) {
    return of(status, code, detail, cure, status == 400 ? 2 : 1);
  }

  public static Problem of(
      int status, String code, String detail, @Nullable String cure, int exitCode) {
    String fix = cure == null || cure.isEmpty() ? null : cure;
    return new Problem("about:blank", title(status), status, detail, code, fix, exitCode);
  }

  public Problem withDetail(String changed) {
    return new Problem(type, title, status, changed, code, cure, exitCode);
  }

  private static String title(int status) {
    return switch (status) {
      case 400 -> "Bad Request";
      case 401 -> "Unauthorized";
      case 403 -> "Forbidden";
      case 404 -> "Not Found";
      case 405 -> "Method Not Allowed";
      case 408 -> "Request Timeout";
      case 409 -> "Conflict";
      case 413 -> "Content Too Large";
      case 422 -> "Unprocessable Content";
      case 429 -> "Too Many Requests";
      case 431 -> "Request Header Fields Too Large";
      case 503 -> "Service Unavailable";
      case 507 -> "Insufficient Storage";
      default -> "Internal Server Error";
    };
  }
}
