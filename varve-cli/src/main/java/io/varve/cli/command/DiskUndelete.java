// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.text.Table;
import io.varve.cli.text.Table.Column;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.Count;
import io.varve.engine.model.DeletedDiskView;
import io.varve.engine.model.DiskView;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// Brings a deleted disk back; lists those that can come back.
@Command(
    name = "undelete",
    description = {
      "Recovers a deleted disk and the snapshots that were deleted with it. This requires a",
      "grace period, from --grace or from the pool's --undelete-for setting.",
      "",
      "'varve disk list --deleted' shows recoverable disks. If several had the name, the one",
      "with the most time left is recovered.",
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  varve disk delete shop --with-snapshots --grace 24h",
      "  varve disk undelete shop",
      "  varve disk undelete shop --as shop-old",
    })
final class DiskUndelete extends Action {
  @Parameters(paramLabel = "DISK")
  String disk = "";

  @Option(
      names = "--as",
      paramLabel = "NEW-NAME",
      description = "a new name, if the old one is taken")
  @Nullable String newName;

  @Override
  void run(Session session) {
    DiskView view = session.varve().disks().undelete(DiskAddress.parseDisk(disk), newName);
    session.answer(
        Shapes.disk(view),
        "%s: recovered%s, with %s"
            .formatted(
                view.address(),
                newName == null ? "" : ", was " + disk,
                Count.of(view.snapshots(), "snapshot")),
        "  " + view.file());
  }

  /// Answers with the deleted disks of a pool, or of all.
  static void list(Session session, @Nullable String pool) {
    List<DeletedDiskView> deleted = session.varve().disks().deleted(pool);
    Table table =
        new Table(
            Column.left("DELETED"),
            Column.right("SNAPSHOTS"),
            Column.left("RECOVERABLE UNTIL"),
            Column.right("ON HOST"));
    for (DeletedDiskView view : deleted) {
      table.row(
          view.disk(),
          view.snapshots(),
          session.time(view.until()),
          session.size(view.allocatedBytes()));
    }
    session.answer(
        Shapes.list("deleted", deleted.stream().map(DiskUndelete::shape).toList()),
        table,
        "no recoverable disks; to keep future deletes: varve pool set POOL --undelete-for 7d");
  }

  private static Shapes.Shape shape(DeletedDiskView view) {
    return Shapes.shape()
        .with("disk", view.disk())
        .with("until", view.until().toString())
        .with("snapshots", view.snapshots())
        .with("allocatedBytes", view.allocatedBytes());
  }
}
