// SPDX-License-Identifier: Apache-2.0
package io.varve.api;

import org.jspecify.annotations.Nullable;

/// An operation was refused or failed. A [Client] throws nothing else.
public final class ApiException extends RuntimeException {
  private static final long serialVersionUID = 1L;

  private final transient Problem problem;

  public ApiException(Problem problem, @Nullable Throwable cause) {
    super(problem.detail(), cause);
    this.problem = problem;
  }

  public ApiException(Problem problem) {
    this(problem, null);
  }

  /// The request is malformed: status 400, exit code 2.
  public static ApiException usage(String detail, @Nullable String cure) {
    return new ApiException(Problem.of(400, "usage", detail, cure));
  }

  public Problem problem() {
    return problem;
  }

  /// True if the problem has this code, such as `disk-not-found`.
  public boolean is(String code) {
    return problem.code().equals(code);
  }
}
