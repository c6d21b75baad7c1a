// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import io.varve.engine.DiskAddress;
import io.varve.engine.VarveException;
import io.varve.engine.serve.Attachment;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.serve.HeldDisk;
import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.ServingWriter;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.nbd.Export;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// The server's disks as the engine of its own process uses them. Other processes reach the same
/// object through the API.
final class LocalWriter implements ServingWriter {
  private final DiskHost host;
  private final OpenDiskTable table;
  private final LayerSwitcher switcher;
  private final GuestReverts reverts;
  private final AttachmentMonitor monitor;

  LocalWriter(DiskHost host, OpenDiskTable table, GuestReverts reverts, AttachmentMonitor monitor) {
    this.host = host;
    this.table = table;
    this.switcher = new LayerSwitcher(table);
    this.reverts = reverts;
    this.monitor = monitor;
  }

  private interface Request<T> {
    T run() throws IOException;
  }

  private static <T> T call(Request<T> request) throws VmException {
    try {
      return request.run();
    } catch (VarveException e) {
      throw new VmException(e.reason(), e.cure(), e);
    } catch (IOException | RuntimeException e) {
      throw new VmException(String.valueOf(e), "", e);
    }
  }

  @Override
  public Status status() {
    // Read first: a disk that has been opened by then is in the list.
    boolean starting = monitor.isStarting();
    boolean opening = table.entries().stream().anyMatch(OpenDisk::isOpening);
    List<Export> open = new ArrayList<>();
    for (OpenDisk disk : table.entries()) {
      HeldDisk held = disk.heldNow();
      if (held != null) {
        VmDisk device = new VmDisk(disk.known().key(), held.file(), disk.attachment() != null);
        open.add(
            new Export(
                disk.name(),
                device,
                disk.clients(),
                held.chain().depth(),
                disk.meter().busyNanos()));
      }
    }
    return new Status(open, opening, starting);
  }

  @Override
  public Duration switchLayers(List<NewLayer> layers) throws VmException {
    return call(() -> switcher.switchTo(layers));
  }

  @Override
  public boolean reload(String device) throws VmException {
    return call(() -> switcher.reload(device));
  }

  @Override
  public boolean grow(String device, long size) throws VmException {
    return call(() -> switcher.grow(device, size));
  }

  @Override
  public void settle() {
    switcher.settle();
  }

  @Override
  public void reserve(List<String> disks) throws VmException {
    call(() -> {
      disks.forEach(disk -> reserve(host.find(DiskAddress.parse(disk))));
      return true;
    });
  }

  /// Opening a disk that was detached by force would make it count as changed.
  private void reserve(DiskHost.Known disk) {
    if (disk.address().snapshot() != null || table.find(disk.key()) != null) {
      return;
    }
    List<Attachment> rows = host.attachments().list(disk.address());
    boolean awaited = rows.stream().anyMatch(row -> !row.isRevoked() && !row.needsReset());
    if (rows.isEmpty() || awaited) {
      table.reserve(disk);
    }
  }

  @Override
  public void revert(
      String vm,
      List<String> disks,
      String snapshot,
      @Nullable String keepAs,
      @Nullable Instant keepUntil)
      throws VmException {
    call(() -> {
      reverts.revert(vm, disks, snapshot, keepAs, keepUntil);
      return true;
    });
  }
}
