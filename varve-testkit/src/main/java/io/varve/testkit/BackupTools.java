// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit;

import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Assumptions;

/// Finds restic and the S3 servers.
final class BackupTools {
  /// Where `dev/install-test-tools` puts the programs that Debian lacks.
  private static final String PREFIX = "/opt/varve-test-tools/bin";

  private BackupTools() {}

  /// Skips the test if the program is missing, or fails it with `CI=true`.
  static String require(String name) {
    for (String folder : (System.getenv("PATH") + ":" + PREFIX).split(":")) {
      if (Files.isExecutable(Path.of(folder, name))) {
        return Path.of(folder, name).toString();
      }
    }
    if ("true".equals(System.getenv("CI"))) {
      throw new AssertionError(name + " must be installed where CI=true");
    }
    return Assumptions.abort(name + " is not installed: dev/install-test-tools");
  }
}
