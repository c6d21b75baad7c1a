// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.UsageException;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.DiskIo;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.IoProbeRow;
import io.varve.engine.model.IoProbeSpec;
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
  /// Smaller clusters cannot have subclusters.
  private static final int LEAST_PARTED = 16 << 10;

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
    DiskAddress address = DiskAddress.parseDisk(disk);
    if (probe) {
      probe(session, session.varve().disks().show(address).pool());
      return;
    }
    DiskIo io = session.varve().data().io(address);
    List<String> lines = new ArrayList<>();
    if (session.script()) {
      lines.addAll(IoText.counters(session, io).forScripts());
    } else {
      lines.add("disk %s, I/O through Varve since its creation or the last reset:".formatted(disk));
      lines.addAll(session.table(IoText.counters(session, io), "  "));
    }
    session.answer(Shapes.io(io).with("disk", disk), lines);
    if (reset) {
      session.varve().data().resetIo(address);
      session.note("counters reset");
    }
  }

  private void probe(Session session, String pool) {
    if (writeSize > DiskSpec.DEFAULT_CLUSTER_SIZE * 1024L || clusterSize > Integer.MAX_VALUE) {
      throw new UsageException("the probe size is too large", "choose sizes up to 2M");
    }
    boolean parted = extendedL2 == null ? likeNewLayers(session, pool) : extendedL2;
    IoProbeSpec spec = new IoProbeSpec(writes, (int) writeSize, (int) clusterSize, parted);
    List<IoProbeRow> rows = session.varve().data().ioProbe(pool, spec);
    List<String> lines = new ArrayList<>();
    lines.add(
        "host cost of one guest write of %s on %s clusters%s, pool %s"
            .formatted(
                ByteSize.human(writeSize),
                ByteSize.human(clusterSize),
                parted ? " with subclusters" : "",
                pool));
    lines.addAll(IoText.probe(rows));
    session.answer(
        Shapes.shape()
            .with("pool", pool)
            .with("writes", writes)
            .with("writeSize", writeSize)
            .with("clusterSize", clusterSize)
            .with("extendedL2", parted)
            .with("rows", rows.stream().map(Shapes::probe).toList()),
        lines);
  }

  private boolean likeNewLayers(Session session, String pool) {
    return clusterSize >= LEAST_PARTED
        && session.varve().pools().list().stream()
            .anyMatch(each -> each.name().equals(pool) && each.extendedL2());
  }
}
