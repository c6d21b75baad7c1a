// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.data.DataOperations;
import io.varve.api.data.Extent;
import io.varve.api.data.ExtentList;
import io.varve.api.data.LocateRange;
import io.varve.api.data.StorageKind;
import io.varve.cli.text.Table;
import io.varve.cli.text.Table.Column;
import io.varve.engine.DiskAddress;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// Where the bytes of a disk lie.
@Command(
    name = "where",
    description = {
      "Shows where the bytes of a disk or snapshot are stored on the host. For each range it",
      "lists the layer, the offset in its file, and whether the range is data, zeros or",
      "unallocated.",
      "",
      "Without OFFSET it shows the whole disk, and without LENGTH one byte. Frozen layers are",
      "shown as DISK@SNAP, and the active layer as POOL/DISK. The disk may be in use: writes that",
      "its guest has not flushed may be missing then.",
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  varve where shop 0x100000",
      "  varve where shop@clean 1M 16M",
      "  varve where shop --data",
    })
final class WhereAction extends Action {
  @Parameters(index = "0", paramLabel = "DISK[@SNAP]")
  String source = "";

  @Parameters(index = "1", arity = "0..1", paramLabel = "OFFSET", converter = SizeConverter.class)
  @Nullable Long offset;

  @Parameters(index = "2", arity = "0..1", paramLabel = "LENGTH", converter = SizeConverter.class)
  @Nullable Long length;

  @Option(names = "--data", description = "omit unallocated ranges")
  boolean dataOnly;

  private static String offset(Session session, long bytes) {
    return session.options().exact ? Long.toString(bytes) : "0x" + Long.toHexString(bytes);
  }

  @Override
  void run(Session session) {
    DiskAddress address = DiskAddress.parse(source);
    ExtentList list =
        session.call(
            DataOperations.LOCATE,
            new LocateRange(
                address.pool(),
                address.disk(),
                address.snapshot(),
                offset,
                length,
                dataOnly,
                null,
                null));
    Table table =
        new Table(
            Column.right("GUEST OFFSET"),
            Column.right("LENGTH"),
            Column.left("KIND"),
            Column.left("LAYER"),
            Column.right("HOST OFFSET"),
            Column.left("FILE"));
    for (Extent extent : list.extents()) {
      table.row(
          offset(session, extent.start()),
          session.size(extent.length()),
          words(extent.kind()),
          Objects.requireNonNullElse(extent.layerName(), "-"),
          extent.hostOffset() == null ? "-" : offset(session, extent.hostOffset()),
          extent.file() == null
              ? "-"
              : extent.file().substring(extent.file().lastIndexOf('/') + 1));
    }
    session.answer(
        list, table, "nothing: the range is unallocated in every layer and reads as zeros");
  }

  private static String words(StorageKind kind) {
    return switch (kind) {
      case DATA -> "data";
      case ZERO -> "zero";
      case ZERO_ALLOCATED -> "zero, reserved";
      case COMPRESSED -> "compressed";
      case NONE -> "nothing";
    };
  }
}
