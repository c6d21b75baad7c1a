// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.system.SystemOperations;
import io.varve.api.system.SystemRequest;
import io.varve.api.system.Version;
import io.varve.ops.system.SystemHandlers;
import picocli.CommandLine.Command;

/// `varve version`.
@Command(
    name = "version",
    description =
        "Prints the versions of Varve, Java and the operating system. With --server, prints those"
            + " of the server.",
    footerHeading = "%nExample:%n",
    footer = "  varve version")
final class VersionAction extends Action {
  @Override
  void run(Session session) {
    Version version = session.call(SystemOperations.VERSION, new SystemRequest());
    session.answer(
        version,
        "varve %s (Java %s, %s)".formatted(full(version), version.java(), version.system()));
  }

  /// The version of this program, with the commit if it is known: `0.1.0, commit 1f2e3d4c5b`.
  static String full() {
    return full(SystemHandlers.version());
  }

  private static String full(Version version) {
    return version.commit() == null
        ? version.varve()
        : version.varve() + ", commit " + version.commit();
  }
}
