// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Objects;
import org.junit.jupiter.api.Assumptions;

/// The directory in which the scripts of `dev/` keep what they have fetched or built for the tests.
final class ToolCache {
  private ToolCache() {}

  /// Skips the test if the file is missing; with `CI=true` it fails.
  ///
  /// @param script creates the file
  static Path require(String file, String script) {
    String cache = System.getenv("XDG_CACHE_HOME");
    String home = Objects.requireNonNullElse(System.getenv("HOME"), "/var/tmp");
    Path caches = cache == null || cache.isEmpty() ? Path.of(home, ".cache") : Path.of(cache);
    Path found = caches.resolve("varve").resolve(file);
    if (!Files.exists(found)) {
      String reason = "%s is missing; %s creates it".formatted(found, script);
      if ("true".equals(System.getenv("CI"))) {
        throw new AssertionError(reason);
      }
      Assumptions.abort(reason);
    }
    return found;
  }
}
