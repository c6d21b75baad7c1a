// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.snapshot.DeletedSnapshot;
import io.varve.api.snapshot.DeletedSnapshotList;
import io.varve.api.snapshot.ListDeletedSnapshots;
import io.varve.api.snapshot.Snapshot;
import io.varve.api.snapshot.SnapshotOperations;
import io.varve.api.snapshot.UndeleteSnapshot;
import io.varve.cli.text.Table;
import io.varve.cli.text.Table.Column;
import io.varve.engine.DiskAddress;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// Brings a deleted snapshot back; lists those that can come back.
@Command(
    name = "undelete",
    description = {
      "Recovers a deleted storage snapshot. This requires a grace period, from --grace or",
      "from the pool's --undelete-for setting.",
      "",
      "'varve snapshot list --deleted' shows recoverable snapshots. If several had the name,",
      "the one with the most time left is recovered.",
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  varve snapshot delete shop@clean --grace 24h",
      "  varve snapshot undelete shop@clean",
      "  varve snapshot undelete shop@clean --as clean-old",
    })
final class UndeleteAction extends Action {
  @Parameters(index = "0", paramLabel = "DISK@NAME")
  String snapshot = "";

  @Parameters(index = "1", arity = "0..1", hidden = true)
  @Nullable String name;

  @Option(
      names = "--as",
      paramLabel = "NEW-NAME",
      description = "a new name, if the old one is taken")
  @Nullable String newName;

  @Override
  void run(Session session) {
    DiskAddress address = SnapshotGroup.address(snapshot, name);
    Snapshot recovered =
        session.call(
            SnapshotOperations.UNDELETE,
            new UndeleteSnapshot(
                address.pool(), address.disk(), SnapshotGroup.nameOf(address), newName));
    session.answer(
        recovered,
        "%s: recovered%s"
            .formatted(
                SnapshotGroup.label(address, recovered),
                newName == null ? "" : ", was " + address));
  }

  /// Prints the deleted snapshots of a disk, or of all disks.
  static void list(Session session, @Nullable DiskAddress disk) {
    DeletedSnapshotList list =
        session.call(
            SnapshotOperations.LIST_DELETED,
            new ListDeletedSnapshots(
                disk == null ? null : disk.pool(), disk == null ? null : disk.disk(), null, null));
    Table table =
        new Table(
            Column.left("DELETED"),
            Column.left("TAKEN"),
            Column.left("RECOVERABLE UNTIL"),
            Column.right("ON HOST"));
    for (DeletedSnapshot each : list.deleted()) {
      table.row(
          each.address(),
          session.time(each.created()),
          session.time(each.until()),
          session.size(each.allocatedBytes()));
    }
    session.answer(
        list,
        table,
        "no recoverable snapshots; to keep future deletes: varve pool set POOL --undelete-for 7d");
  }
}
