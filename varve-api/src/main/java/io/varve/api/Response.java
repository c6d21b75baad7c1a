// SPDX-License-Identifier: Apache-2.0
package io.varve.api;

import java.util.List;

/// The result of a request, and what it left out or could not do.
public record Response<R>(R result, List<String> warnings) {
  public Response {
    warnings = List.copyOf(warnings);
  }
}
