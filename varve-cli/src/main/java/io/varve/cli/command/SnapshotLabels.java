// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.snapshot.HoldSnapshot;
import io.varve.api.snapshot.SnapshotOperations;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.HoldView;
import io.varve.engine.model.SnapshotView;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve snapshot hold`, `release` and `rename`.
final class SnapshotLabels {
  private SnapshotLabels() {}

  static Object shape(HoldView hold) {
    return Shapes.shape()
        .with("snapshot", hold.snapshot())
        .with("holder", hold.holder().isEmpty() ? null : hold.holder())
        .with("reason", hold.reason().isEmpty() ? null : hold.reason())
        .with("since", hold.since().toString());
  }

  /// The hold on a snapshot, or null.
  static @Nullable HoldView of(Session session, SnapshotView view) {
    String full = view.disk() + "@" + view.name();
    return session.varve().snapshots().holds(DiskAddress.parseDisk(view.disk())).stream()
        .filter(hold -> hold.snapshot().equals(full))
        .findFirst()
        .orElse(null);
  }

  static String line(Session session, HoldView hold) {
    return "%s, since %s%s"
        .formatted(
            hold.holder().isEmpty() ? "by an unknown holder" : "by " + hold.holder(),
            session.time(hold.since()),
            hold.reason().isEmpty() ? "" : ": " + hold.reason());
  }

  /// Holds a snapshot.
  @Command(
      name = "hold",
      description = {
        "Protects a storage snapshot from deletion, also together with its disk. A refused",
        "delete names the holder and the reason. The hold survives a rescan of the pool. The",
        "snapshot can still be read, cloned, renamed and reverted to.",
      },
      footerHeading = "%nExamples:%n",
      footer = {
        "  varve snapshot hold shop@quarter --reason 'audit until March'",
        "  varve snapshot release shop@quarter",
      })
  static final class Hold extends Action {
    @Parameters(index = "0", paramLabel = "DISK@NAME")
    String snapshot = "";

    @Parameters(index = "1", arity = "0..1", hidden = true)
    @Nullable String name;

    @Option(names = "--reason", paramLabel = "TEXT", description = "a one-line reason")
    String reason = "";

    @Option(
        names = "--by",
        paramLabel = "WHO",
        description = "name of the holder (default: the name of the user)")
    @Nullable String by;

    @Override
    void run(Session session) {
      DiskAddress address = SnapshotGroup.address(snapshot, name);
      io.varve.api.snapshot.Hold hold =
          session.call(
              SnapshotOperations.HOLD,
              new HoldSnapshot(
                  address.pool(), address.disk(), String.valueOf(address.snapshot()), by, reason));
      HoldView view =
          new HoldView(
              hold.snapshot(),
              Objects.requireNonNullElse(hold.holder(), ""),
              Objects.requireNonNullElse(hold.reason(), ""),
              hold.since());
      session.answer(
          hold,
          "%s: held %s".formatted(hold.snapshot(), line(session, view)),
          "  release it with: varve snapshot release " + hold.snapshot());
    }
  }

  /// Releases a snapshot.
  @Command(
      name = "release",
      description = "Releases the hold on a snapshot, whoever placed it.",
      footerHeading = "%nExample:%n",
      footer = "  varve snapshot release shop@quarter")
  static final class Release extends Action {
    @Parameters(index = "0", paramLabel = "DISK@NAME")
    String snapshot = "";

    @Parameters(index = "1", arity = "0..1", hidden = true)
    @Nullable String name;

    @Override
    void run(Session session) {
      DiskAddress address = SnapshotGroup.address(snapshot, name);
      session.varve().snapshots().release(address);
      SnapshotView view = session.varve().snapshots().show(address);
      session.answer(
          Shapes.snapshot(view), "%s@%s: no longer held".formatted(view.disk(), view.name()));
    }
  }

  /// Renames a snapshot.
  @Command(
      name = "rename",
      aliases = "mv",
      description = {
        "Renames a storage snapshot. Its children, clones and hold are not affected. The disk",
        "may be in use.",
      },
      footerHeading = "%nExample:%n",
      footer = "  varve snapshot rename shop@tuesday before-upgrade")
  static final class Rename extends Action {
    @Parameters(index = "0", paramLabel = "DISK@NAME")
    String snapshot = "";

    @Parameters(
        index = "1",
        paramLabel = "NEW-NAME",
        description = "the new name, without the disk")
    String newName = "";

    @Override
    void run(Session session) {
      DiskAddress address = DiskAddress.parseSnapshot(snapshot);
      SnapshotView view = session.varve().snapshots().rename(address, newName);
      session.answer(
          Shapes.snapshot(view),
          "%s@%s: was @%s".formatted(view.disk(), view.name(), address.snapshot()));
    }
  }
}
