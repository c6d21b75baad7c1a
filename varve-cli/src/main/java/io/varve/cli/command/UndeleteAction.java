// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.text.Table;
import io.varve.cli.text.Table.Column;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.DeletedView;
import io.varve.engine.model.SnapshotView;
import java.util.List;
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
    SnapshotView view = session.varve().snapshots().undelete(address, newName);
    session.answer(
        Shapes.snapshot(view),
        "%s@%s: recovered%s"
            .formatted(view.disk(), view.name(), newName == null ? "" : ", was " + address));
  }

  /// Answers with the deleted snapshots of a disk, or of all.
  static void list(Session session, @Nullable DiskAddress disk) {
    List<DeletedView> deleted = session.varve().snapshots().deleted(disk);
    Table table =
        new Table(
            Column.left("DELETED"),
            Column.left("TAKEN"),
            Column.left("RECOVERABLE UNTIL"),
            Column.right("ON HOST"));
    for (DeletedView view : deleted) {
      table.row(
          view.disk() + "@" + view.name(),
          session.time(view.created()),
          session.time(view.until()),
          session.size(view.allocatedBytes()));
    }
    session.answer(
        Shapes.list("deleted", deleted.stream().map(UndeleteAction::shape).toList()),
        table,
        "no recoverable snapshots; to keep future deletes: varve pool set POOL --undelete-for 7d");
  }

  private static Shapes.Shape shape(DeletedView view) {
    return Shapes.shape()
        .with("disk", view.disk())
        .with("name", view.name())
        .with("created", view.created().toString())
        .with("until", view.until().toString())
        .with("allocatedBytes", view.allocatedBytes());
  }
}
