// SPDX-License-Identifier: Apache-2.0
package io.varve.server.frontend;

import io.varve.engine.ProblemCode;
import io.varve.engine.VarveException;
import io.varve.image.device.DeviceClient;
import io.varve.nbd.ExportRefusedException;
import io.varve.nbd.Peer;
import io.varve.nbd.part.ClientExports;
import io.varve.nbd.part.DeviceExport;
import io.varve.server.disk.DeviceLease;
import io.varve.server.disk.DiskService;
import java.io.IOException;
import java.util.List;
import java.util.Objects;

/// Offers the server's disks to NBD clients.
public final class NbdExports implements ClientExports {
  private final DiskService disks;

  public NbdExports(DiskService disks) {
    this.disks = disks;
  }

  @Override
  public List<Listed> list(Peer peer) {
    return disks.exportedDisks().stream()
        .map(disk -> new Listed(disk.address(), Objects.requireNonNullElse(disk.problem(), "")))
        .toList();
  }

  @Override
  public Opened open(String name, DeviceClient client) throws IOException {
    DeviceLease lease;
    try {
      lease = disks.connect(name, client);
    } catch (VarveException e) {
      throw e.code() == ProblemCode.DISK_NOT_FOUND || e.code() == ProblemCode.POOL_NOT_FOUND
          ? ExportRefusedException.unknown(name)
          : ExportRefusedException.because((e.reason() + ". " + e.cure()).strip());
    }
    return new Opened(
        lease.name(), new DeviceExport(lease.device(), lease.name(), lease.release()::run));
  }
}
