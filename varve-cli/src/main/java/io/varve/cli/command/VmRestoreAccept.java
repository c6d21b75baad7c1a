// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.recovery.AcceptRestore;
import io.varve.api.recovery.AcceptedRestore;
import io.varve.api.recovery.RestoreOperations;
import io.varve.engine.text.Count;
import java.util.ArrayList;
import java.util.List;
import picocli.CommandLine.Option;

/// `varve vm restore SOURCE --all --accept`.
final class VmRestoreAccept {
  @Option(
      names = "--accept",
      description =
          "with --all: restore nothing, and stop status from reporting what a restore has left"
              + " different; with --drill, a failed drill")
  boolean accept;

  static void run(Session session, AcceptRestore request) {
    AcceptedRestore result = session.call(RestoreOperations.ACCEPT, request);
    List<String> lines = new ArrayList<>();
    lines.add(
        result.differences().isEmpty()
            ? result.source()
                + (request.drill()
                    ? ": no failed drill is left to accept"
                    : ": no restore has left a difference")
            : "%s: %s %s"
                .formatted(
                    result.source(),
                    result.done() ? "accepted" : "would accept",
                    request.drill()
                        ? "the result of its last drill"
                        : Count.of(result.differences().size(), "difference")));
    result.differences().forEach(each -> lines.add("  " + each));
    session.answer(result, lines);
  }
}
