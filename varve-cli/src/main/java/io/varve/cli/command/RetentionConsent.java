// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.ApiException;
import java.io.IOException;
import java.util.Optional;
import java.util.function.Function;

/// Asks before a request whose retention deletes history.
final class RetentionConsent {
  private RetentionConsent() {}

  /// Empty if the user declines.
  ///
  /// @param request receives the value of its field `confirmed`
  static <T> Optional<T> call(Session session, Function<Boolean, T> request) throws IOException {
    try {
      return Optional.of(request.apply(!session.asks()));
    } catch (ApiException e) {
      if (!e.problem().code().equals("not-confirmed")) {
        throw e;
      }
      return session.confirmed(e.problem().detail() + ".")
          ? Optional.of(request.apply(true))
          : Optional.empty();
    }
  }
}
