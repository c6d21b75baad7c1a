// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import java.util.stream.Stream;
import org.junit.jupiter.api.Assumptions;

/// Finds the programs of `dev/test-tools.tsv` on the `PATH`.
public final class Tools {
  /// Set for the tests of the basic tier, whose `PATH` has only that tier's programs.
  public static final String BASIC_ONLY = "varve.tools.basic";

  private Tools() {}

  public static Optional<Path> find(String program) {
    return Stream.of(System.getenv("PATH").split(":"))
        .map(directory -> Path.of(directory, program))
        .filter(file -> Files.isRegularFile(file) && Files.isExecutable(file))
        .findFirst();
  }

  /// If the program is missing, fails the test in the basic tier and with `CI=true`, and otherwise
  /// skips it.
  public static Path require(String program) {
    return find(program).orElseGet(() -> missing(program));
  }

  private static Path missing(String program) {
    if (Boolean.getBoolean(BASIC_ONLY)) {
      throw new AssertionError(
          program + " is not a basic tool; add it to dev/test-tools.tsv, or tag the test");
    }
    String reason = program + " is not installed: dev/install-test-tools --all";
    if ("true".equals(System.getenv("CI"))) {
      throw new AssertionError(reason);
    }
    return Assumptions.abort(reason);
  }
}
