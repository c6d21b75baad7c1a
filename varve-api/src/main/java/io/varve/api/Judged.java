// SPDX-License-Identifier: Apache-2.0
package io.varve.api;

import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// A result in which a part of the request's work may have failed. The exit code, the audit record
/// and the run of the request all follow [#failedPart].
public interface Judged {
  /// Null if the request has succeeded.
  @Nullable Problem failedPart(Record request);

  /// Null unless `failed`.
  static @Nullable Problem failedIf(boolean failed, String detail) {
    return failed ? Problem.of(422, "incomplete", detail, null) : null;
  }

  /// Null if there are no failures. It names the first few.
  static @Nullable Problem failures(Stream<String> failures) {
    List<String> all = failures.distinct().toList();
    int named = Math.min(3, all.size());
    return failedIf(
        !all.isEmpty(),
        String.join("; ", all.subList(0, named))
            + (all.size() > named ? "; and %d more".formatted(all.size() - named) : ""));
  }
}
