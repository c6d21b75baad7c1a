// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.snapshot.Remark;
import io.varve.api.snapshot.RemarkSnapshot;
import io.varve.api.snapshot.RemarkedSnapshot;
import io.varve.api.snapshot.Snapshot;
import io.varve.api.snapshot.SnapshotOperations;
import io.varve.api.snapshot.TakenSnapshot;
import io.varve.engine.DiskAddress;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// Descriptions of snapshots, and when they expire.
final class Remarks {
  private Remarks() {}

  static String line(Session session, Remark remark, boolean held, List<String> clones) {
    List<String> parts = new ArrayList<>();
    if (remark.description() != null) {
      parts.add(remark.description());
    }
    if (held) {
      parts.add("held");
    }
    if (!clones.isEmpty()) {
      parts.add("has clones");
    }
    if (remark.expires() != null) {
      parts.add("expires " + session.time(remark.expires()));
    }
    if (remark.scheduled()) {
      parts.add("taken by a schedule");
    }
    return parts.isEmpty() ? "-" : String.join("; ", parts);
  }

  /// The line that says when a new snapshot expires, if it does.
  static List<String> expiry(Session session, TakenSnapshot taken) {
    return taken.expires() == null
        ? List.of()
        : List.of("  expires " + session.time(taken.expires()));
  }

  /// Options of commands that take a snapshot, or change what is noted of one.
  static final class Given {
    @Option(
        names = "--expires",
        paramLabel = "TIME",
        description = "let upkeep delete it after this time: 72h, 30d, 6mo, 2am, 2026-12-31")
    @Nullable String expires;

    @Option(
        names = {"--description", "-m"},
        paramLabel = "TEXT",
        description = "a one-line description")
    @Nullable String text;
  }

  /// Changes what is noted of a snapshot.
  @Command(
      name = "set",
      description = {
        "Sets the description or the expiry time of a snapshot. The first 'varve upkeep' after",
        "that time deletes the snapshot, unless it is held or has clones.",
      },
      footerHeading = "%nExamples:%n",
      footer = {
        "  varve snapshot set shop@clean --description 'before the upgrade'",
        "  varve snapshot set shop@clean --expires never",
      })
  static final class Set extends Action {
    @Parameters(index = "0", paramLabel = "DISK@NAME")
    String snapshot = "";

    @Parameters(index = "1", arity = "0..1", hidden = true)
    @Nullable String name;

    @Mixin Given given = new Given();

    @Override
    void run(Session session) {
      DiskAddress address = SnapshotGroup.address(snapshot, name);
      RemarkedSnapshot result =
          session.call(
              SnapshotOperations.REMARK,
              new RemarkSnapshot(
                  address.pool(),
                  address.disk(),
                  SnapshotGroup.nameOf(address),
                  Times.future(session, given.expires),
                  given.text));
      Snapshot changed = result.snapshot();
      session.answer(
          result,
          SnapshotGroup.label(address, changed)
              + ": "
              + line(session, result.remark(), false, changed.clones()));
    }
  }
}
