// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.disk.DeletedDisk;
import io.varve.api.disk.DeletedDiskList;
import io.varve.api.disk.Disk;
import io.varve.api.disk.DiskOperations;
import io.varve.api.disk.ListDeletedDisks;
import io.varve.api.disk.UndeleteDisk;
import io.varve.cli.text.Table;
import io.varve.cli.text.Table.Column;
import io.varve.engine.DiskAddress;
import io.varve.engine.text.Count;
import java.util.Objects;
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
    DiskAddress address = DiskAddress.parseDisk(disk);
    Disk recovered =
        session.call(
            DiskOperations.UNDELETE, new UndeleteDisk(address.pool(), address.disk(), newName));
    session.answer(
        recovered,
        "%s: recovered%s, with %s"
            .formatted(
                recovered.address(),
                newName == null ? "" : ", was " + disk,
                Count.of(recovered.snapshots(), "snapshot")),
        "  " + recovered.file());
  }

  /// Prints the deleted disks of a pool, or of all pools.
  static void list(Session session, @Nullable String pool) {
    DeletedDiskList list =
        session.call(DiskOperations.LIST_DELETED, new ListDeletedDisks(pool, null, null));
    Table table =
        new Table(
            Column.left("DELETED"),
            Column.right("SNAPSHOTS"),
            Column.left("RECOVERABLE UNTIL"),
            Column.right("ON HOST"),
            Column.left("VM"));
    for (DeletedDisk each : list.deleted()) {
      table.row(
          each.disk(),
          each.snapshots(),
          session.time(each.until()),
          session.size(each.allocatedBytes()),
          Objects.requireNonNullElse(each.vm(), "-"));
    }
    session.answer(
        list,
        table,
        "no recoverable disks; to keep future deletes: varve pool set POOL --undelete-for 7d");
  }
}
