// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.selftest;

import java.io.IOException;

/// A failed check. Its message goes into the report, so it must consist of fixed text and numbers.
final class CheckFailure extends IOException {
  private static final long serialVersionUID = 1L;

  private final String diagnostics;

  CheckFailure(String message) {
    this(message, "");
  }

  /// @param diagnostics the output of another program, which may contain private names
  CheckFailure(String message, String diagnostics) {
    super(message);
    this.diagnostics = diagnostics;
  }

  String diagnostics() {
    return diagnostics;
  }
}
