// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.snapshot.Hold;
import io.varve.api.snapshot.HoldSnapshot;
import io.varve.api.snapshot.RenameSnapshot;
import io.varve.api.snapshot.Snapshot;
import io.varve.api.snapshot.SnapshotOperations;
import io.varve.engine.DiskAddress;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve snapshot hold`, `release` and `rename`.
final class SnapshotLabels {
  private SnapshotLabels() {}

  static String line(Session session, Hold hold) {
    return "%s, since %s%s"
        .formatted(
            hold.holder() == null ? "by an unknown holder" : "by " + hold.holder(),
            session.time(hold.since()),
            hold.reason() == null ? "" : ": " + hold.reason());
  }

  /// Holds a snapshot.
  @Command(
      name = "hold",
      description = {
        "Protects a storage snapshot from deletion, also together with its disk. A refused",
        "delete names the holder and the reason. The hold survives a rescan of the pool. The",
        "snapshot can still be read, cloned, renamed and reverted to. VM@NAME holds it on all",
        "its disks, and POOL/DISK@NAME on one. For a backup, use 'varve backup hold'.",
      },
      footerHeading = "%nExamples:%n",
      footer = {
        "  varve snapshot hold shop@quarter --reason 'audit until March'",
        "  varve snapshot release shop@quarter",
      })
  static final class PlaceHold extends Action {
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
      Hold hold =
          session.call(
              SnapshotOperations.HOLD,
              new HoldSnapshot(
                  address.pool(), address.disk(), SnapshotGroup.nameOf(address), by, reason));
      String held = address.pool() == null ? address.toString() : hold.snapshot();
      session.answer(
          hold,
          "%s: held %s".formatted(held, line(session, hold)),
          "  release it with: varve snapshot release " + held);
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
      Snapshot released = session.call(SnapshotOperations.RELEASE, SnapshotGroup.request(address));
      session.answer(released, SnapshotGroup.label(address, released) + ": no longer held");
    }
  }

  /// Renames a snapshot.
  @Command(
      name = "rename",
      aliases = "mv",
      description = {
        "Renames a storage snapshot. Its children, clones and hold are not affected. The disk",
        "may be in use. VM@NAME renames it on all its disks, and POOL/DISK@NAME on one.",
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
      Snapshot renamed =
          session.call(
              SnapshotOperations.RENAME,
              new RenameSnapshot(
                  address.pool(), address.disk(), SnapshotGroup.nameOf(address), newName));
      session.answer(
          renamed,
          "%s: was @%s".formatted(SnapshotGroup.label(address, renamed), address.snapshot()));
    }
  }
}
