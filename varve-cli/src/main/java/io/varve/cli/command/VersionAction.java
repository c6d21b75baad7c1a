// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import java.util.LinkedHashMap;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;

/// What runs here.
@Command(
    name = "version",
    description = "Prints the versions of Varve, Java and the operating system.",
    footerHeading = "%nExample:%n",
    footer = "  varve version")
final class VersionAction extends Action {
  @Override
  void run(Session session) {
    String java = Runtime.version().toString();
    String system = System.getProperty("os.name") + " " + System.getProperty("os.version");
    Map<String, @Nullable Object> json = new LinkedHashMap<>();
    json.put("varve", version());
    json.put("java", java);
    json.put("system", system);
    json.put("commit", commit());
    session.answer(json, "varve %s (Java %s, %s)".formatted(full(), java, system));
  }

  /// The version, and the commit where it is known: `0.1.0, commit 1f2e3d4c5b`.
  static String full() {
    String commit = commit();
    return commit == null ? version() : version() + ", commit " + commit;
  }

  /// The launcher reads it from a file that the build writes; classes in a folder have none.
  private static String version() {
    String version = System.getProperty("varve.version", "");
    return version.isEmpty() ? "from a source checkout" : version;
  }

  /// Where a checkout was built: its commit, with a + where files differed from it.
  private static @Nullable String commit() {
    String commit = System.getProperty("varve.commit", "");
    return commit.isEmpty() ? null : commit;
  }
}
