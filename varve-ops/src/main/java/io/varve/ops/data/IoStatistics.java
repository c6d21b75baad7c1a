// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.data;

import io.varve.api.ApiException;
import io.varve.api.data.DiskIoCounters;
import io.varve.api.data.GuestCounters;
import io.varve.api.data.HostCounters;
import io.varve.api.data.IoCounters;
import io.varve.api.data.IoProbe;
import io.varve.api.data.ProbeIo;
import io.varve.api.data.ProbePhase;
import io.varve.api.data.ProbeRow;
import io.varve.api.disk.DiskRequest;
import io.varve.api.snapshot.KindOfSnapshot;
import io.varve.engine.DiskAddress;
import io.varve.engine.Varve;
import io.varve.engine.model.DiskIo;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.GuestIo;
import io.varve.engine.model.HostIo;
import io.varve.engine.model.IoProbeRow;
import io.varve.engine.model.IoProbeSpec;
import io.varve.engine.view.Internals;
import io.varve.ops.Addresses;
import io.varve.ops.Enums;
import io.varve.ops.OperationContext;
import java.util.List;
import java.util.Objects;

/// Shows and measures the host I/O that guest I/O causes.
final class IoStatistics {
  /// Smaller clusters cannot have subclusters.
  private static final int MIN_EXTENDED_CLUSTER = 16 << 10;

  private IoStatistics() {}

  static DiskIoCounters show(DiskRequest request, OperationContext context) {
    DiskAddress disk = Addresses.disk(request.pool(), request.disk());
    return new DiskIoCounters(counters(context.varve().data().io(disk)), disk.toString());
  }

  static DiskIoCounters reset(DiskRequest request, OperationContext context) {
    DiskIoCounters last = show(request, context);
    context.varve().data().resetIo(Addresses.disk(request.pool(), request.disk()));
    return last;
  }

  static IoProbe probe(ProbeIo request, OperationContext context) {
    Varve varve = context.varve();
    String pool = varve.disks().show(Addresses.disk(request.pool(), request.disk())).pool();
    IoProbeSpec usual = IoProbeSpec.DEFAULT;
    int writes = Objects.requireNonNullElse(request.writes(), usual.writes());
    long writeSize = Objects.requireNonNullElse(request.writeSize(), (long) usual.writeBytes());
    long clusterSize =
        Objects.requireNonNullElse(request.clusterSize(), (long) usual.clusterSize());
    if (writeSize > DiskSpec.DEFAULT_CLUSTER_SIZE * 1024L
        || writeSize != (int) writeSize
        || clusterSize != (int) clusterSize) {
      throw ApiException.usage("the probe size is too large", "choose sizes up to 2M");
    }
    boolean extended =
        request.extendedL2() != null
            ? request.extendedL2()
            : clusterSize >= MIN_EXTENDED_CLUSTER
                && Internals.of(varve).poolsWithoutSpace().stream()
                    .anyMatch(each -> each.name().equals(pool) && each.extendedL2());
    List<IoProbeRow> rows =
        varve
            .data()
            .ioProbe(pool, new IoProbeSpec(writes, (int) writeSize, (int) clusterSize, extended));
    return new IoProbe(
        pool,
        writes,
        writeSize,
        clusterSize,
        extended,
        rows.stream().map(IoStatistics::row).toList());
  }

  private static ProbeRow row(IoProbeRow row) {
    return new ProbeRow(
        Enums.convert(row.kind(), KindOfSnapshot.class),
        Enums.convert(row.phase(), ProbePhase.class),
        row.flushEach(),
        counters(new DiskIo(row.guest(), row.host())));
  }

  static IoCounters counters(DiskIo io) {
    GuestIo guest = io.guest();
    HostIo host = io.host();
    return new IoCounters(
        new GuestCounters(
            guest.reads(),
            guest.readBytes(),
            guest.writes(),
            guest.writeBytes(),
            guest.discards(),
            guest.flushes()),
        new HostCounters(
            host.reads(),
            host.readBytes(),
            host.writes(),
            host.writeBytes(),
            host.flushes(),
            host.punches(),
            host.punchedBytes()));
  }
}
