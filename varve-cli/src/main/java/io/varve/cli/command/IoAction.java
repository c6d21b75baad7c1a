// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.data.DataOperations;
import io.varve.api.data.DiskIoCounters;
import io.varve.api.data.IoProbe;
import io.varve.api.data.ProbeIo;
import io.varve.api.disk.DiskRequest;
import io.varve.cli.text.Table;
import io.varve.ops.ByteSize;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// What the guest's I/O costs on the host.
@Command(
    name = "io",
    description = {
      "Shows the host I/O that guest I/O causes. It lists the requests made through Varve,",
      "and the resulting reads, writes, bytes and flushes on the host.",
      "",
      "With --probe, it writes to scratch images in the disk's pool before and after a",
      "snapshot of each kind, and shows the cost of one guest write. COW is a compute",
      "snapshot, and ROW a storage snapshot. Bytes include reads and writes.",
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  varve io shop",
      "  varve io shop --probe --write-size 4K",
    })
final class IoAction extends Action {
  @Parameters(paramLabel = "DISK")
  String disk = "";

  @Option(names = "--reset", description = "reset the counters after showing them")
  boolean reset;

  @Option(names = "--probe", description = "measure the cost of a write, on scratch images")
  boolean probe;

  @Option(
      names = "--writes",
      paramLabel = "N",
      defaultValue = "64",
      description = "probe: guest writes per measurement (default: 64)")
  int writes;

  @Option(
      names = "--write-size",
      paramLabel = "SIZE",
      converter = SizeConverter.class,
      defaultValue = "4K",
      description = "probe: size of each write (default: 4K)")
  long writeSize;

  @Option(
      names = "--cluster-size",
      paramLabel = "SIZE",
      converter = SizeConverter.class,
      defaultValue = "64K",
      description = "probe: cluster size of the scratch images (default: 64K)")
  long clusterSize;

  @Option(
      names = "--extended-l2",
      negatable = true,
      description = "probe: whether the scratch images have subclusters (default: as new layers)")
  @Nullable Boolean extendedL2;

  @Override
  void run(Session session) {
    DiskRequest request = DiskGroup.request(disk);
    if (probe) {
      print(
          session,
          session.call(
              DataOperations.PROBE_IO,
              new ProbeIo(
                  request.pool(), request.disk(), writes, writeSize, clusterSize, extendedL2)));
      return;
    }
    DiskIoCounters counters =
        session.call(reset ? DataOperations.RESET_IO : DataOperations.SHOW_IO, request);
    Table table = IoText.counters(session, counters.io());
    List<String> lines = new ArrayList<>();
    if (session.script()) {
      lines.addAll(table.forScripts());
    } else {
      lines.add("disk %s, I/O through Varve since its creation or the last reset:".formatted(disk));
      lines.addAll(session.table(table, "  "));
    }
    session.answer(counters, lines);
    if (reset) {
      session.note("counters reset");
    }
  }

  private static void print(Session session, IoProbe probe) {
    List<String> lines = new ArrayList<>();
    lines.add(
        "host cost of one guest write of %s on %s clusters%s, pool %s"
            .formatted(
                ByteSize.human(probe.writeSize()),
                ByteSize.human(probe.clusterSize()),
                probe.extendedL2() ? " with subclusters" : "",
                probe.pool()));
    lines.addAll(IoText.probe(probe.rows()));
    session.answer(probe, lines);
  }
}
