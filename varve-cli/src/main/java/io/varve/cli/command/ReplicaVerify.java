// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.copy.CopyOperations;
import io.varve.api.copy.ReplicaComparison;
import io.varve.api.copy.ReplicaComparisons;
import io.varve.api.copy.VerifyReplicas;
import io.varve.ops.CopyKind;
import io.varve.ops.pool.RecordsPool;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve replica verify`: compares both sides of a replication.
@Command(
    name = "verify",
    description = {
      "Compares snapshots with their replicas by digest.",
      "Each side reads the whole snapshot, and only the digests cross the network. A remote"
          + " replica needs the read key; see 'varve copy serve --help'.",
      "",
      "Exit code 0: all are equal. 1: one differs, or could not be compared.",
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  varve replica send shop usb",
      "  varve replica verify main/shop",
      "  varve replica verify main/shop usb --all"
    })
final class ReplicaVerify extends Action {
  @Parameters(index = "0", paramLabel = "SOURCE", description = "a disk, pool or VM")
  String what = "";

  @Parameters(
      index = "1",
      arity = "0..1",
      paramLabel = "DEST",
      description = "POOL, HOST:POOL or repo::NAME (default: every replica)")
  @Nullable String to;

  @Option(names = "--all", description = "every snapshot that both sides have, not only the newest")
  boolean all;

  @Override
  void run(Session session) {
    ReplicaComparisons result =
        session.call(CopyOperations.VERIFY, new VerifyReplicas(what, to, all));
    List<String> lines = new ArrayList<>();
    for (ReplicaComparison each : result.comparisons()) {
      String subject =
          RecordsPool.display(each.disk()) + (each.snapshot() == null ? "" : "@" + each.snapshot());
      String copy = CopyKind.at(Objects.toString(each.to(), "")).noun();
      if (each.problem() != null) {
        lines.add(
            "! %s: not compared%s: %s"
                .formatted(subject, each.to() == null ? "" : " with " + each.to(), each.problem()));
      } else if (each.equal()) {
        lines.add("%s: equal to its %s in %s".formatted(subject, copy, each.to()));
      } else {
        lines.add("! %s: differs from its %s in %s".formatted(subject, copy, each.to()));
      }
      if (each.cure() != null) {
        lines.add("  cure: " + each.cure());
      }
    }
    session.answer(result, lines.isEmpty() ? List.of(what + " has no disks") : lines);
  }
}
