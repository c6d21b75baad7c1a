// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import io.varve.engine.BusyException;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.Varve;
import io.varve.engine.serve.Attachment;
import io.varve.engine.serve.Attachments;
import io.varve.engine.serve.ClientProcess;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.serve.ExportConfig;
import io.varve.engine.shared.Migration;
import io.varve.engine.view.Internals;
import io.varve.image.device.DeviceClient;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/// Decides what a connecting client gets. Thread-safe.
///
/// | the disk's rows | result |
/// |---|---|
/// | any, if [VmIsolation] refuses the client | refused |
/// | revoked for this process, and its writes were lost | a [FailingDevice] |
/// | revoked for this process | refused, until `attach` finds the disk unchanged |
/// | reverted, and its guest is not reset yet | a [FailingDevice] |
/// | migrating to this host, or the client is a QEMU that awaits its guest | an [IncomingDevice] |
/// | attached to another server | refused |
/// | otherwise | the disk |
final class ClientAdmission {
  private final Varve varve;
  private final DiskHost host;
  private final Attachments attachments;
  private final ExportConfig config;
  private final OpenDiskTable table;
  private final IncomingDisks incoming;
  private final VmIsolation isolation;

  /// Connections that have a [FailingDevice] until their guest is reset.
  private final Set<Waiting> waiting = ConcurrentHashMap.newKeySet();

  /// @param lease distinguishes two uses by one connection
  private record Waiting(String key, DeviceClient client, Object lease) {}

  ClientAdmission(
      Varve varve, ExportConfig config, OpenDiskTable table, IncomingDisks incoming, Path socket) {
    this.varve = varve;
    this.host = Internals.of(varve).diskHost();
    this.attachments = host.attachments();
    this.config = config;
    this.table = table;
    this.incoming = incoming;
    this.isolation = new VmIsolation(host, config, socket);
  }

  /// See [DiskService#connect].
  DeviceLease connect(String export, DeviceClient client) throws IOException {
    DiskAddress name = DiskAddress.parse(export);
    DiskHost.Known known = host.find(name);
    if (incoming.migration(known) == null && !config.has(known.address())) {
      throw new RefusedException(
          ProblemCode.NOT_ALLOWED_HERE,
          "disk '" + export + "' is not served",
          "Attach it: varve attach " + export);
    }
    isolation.require(known.address(), client);
    ClientProcess process =
        name.snapshot() == null ? ClientProcess.of(client.process()) : ClientProcess.UNKNOWN;
    try {
      return admit(name, known, client, process);
    } catch (BusyException e) {
      if (e.code() != ProblemCode.CONFLICT) {
        throw e;
      }
      // The rows changed meanwhile, for example because opening the disk revealed lost writes.
      return admit(name, known, client, process);
    }
  }

  private DeviceLease admit(
      DiskAddress name, DiskHost.Known known, DeviceClient client, ClientProcess process)
      throws IOException {
    DeviceLease failing = name.snapshot() == null ? check(name, known, client, process) : null;
    if (failing != null) {
      return failing;
    }
    Migration migration = name.snapshot() == null ? incoming.route(known, process) : null;
    if (migration != null) {
      return incoming.connect(migration, known, client, process);
    }
    OpenDisk disk = table.pin(known, client.protocol(), process);
    try {
      return disk.connect(client, process);
    } finally {
      disk.unpin();
    }
  }

  /// Returns null if the client may have the disk.
  private @Nullable DeviceLease check(
      DiskAddress name, DiskHost.Known known, DeviceClient client, ClientProcess process) {
    // Added before the rows are read, so that a reset that ends meanwhile disconnects it.
    Waiting entry = new Waiting(known.key(), client, new Object());
    waiting.add(entry);
    boolean needsReset = false;
    try {
      List<Attachment> rows = rowsFor(name, known);
      for (Attachment row : rows) {
        if (row.isRevoked() && row.clients().contains(process)) {
          return evicted(row, known, process);
        }
      }
      if (rows.stream().noneMatch(Attachment::needsReset)) {
        return null;
      }
      String reason = "the guest must be reset: its disk was reverted to a snapshot";
      DeviceLease lease = failing(known, reason, false, () -> waiting.remove(entry));
      needsReset = true;
      return lease;
    } finally {
      if (!needsReset) {
        waiting.remove(entry);
      }
    }
  }

  /// This host's rows of a disk, and the revoked ones of other disks that had its name.
  List<Attachment> rowsFor(DiskAddress name, DiskHost.Known known) {
    return attachments.local(name.pool() == null ? null : known.pool()).stream()
        .filter(row ->
            row.disk().toString().equals(known.key())
                || (row.isRevoked() && row.isRequestedAs(name)))
        .toList();
  }

  private DeviceLease evicted(Attachment row, DiskHost.Known known, ClientProcess process) {
    String who = process.isKnown() ? "process " + process.pid() : "a client";
    if (row.hasLostWrites()) {
      return failing(known, "acknowledged writes of " + who + " were lost", true, () -> {});
    }
    String disk = known.address().toString();
    if (process.isKnown()
        && !(row.disk().toString().equals(known.key()) && attachments.isUnchanged(row))) {
      throw new RefusedException(
          ProblemCode.NOT_ALLOWED_HERE,
          "disk '%s' has changed since %s was disconnected from it".formatted(disk, who),
          "Stop that process, then start its VM again");
    }
    throw new RefusedException(
        ProblemCode.NOT_ALLOWED_HERE,
        "disk '%s' was taken from %s by force".formatted(disk, who),
        "Attach it again: varve attach " + disk);
  }

  private DeviceLease failing(
      DiskHost.Known known, String reason, boolean flushFails, Runnable release) {
    long size = varve.disks().show(known.address()).size();
    return new DeviceLease(
        known.address().toString(), new FailingDevice(size, reason, flushFails), release);
  }

  /// Makes the clients of a guest that has been reset connect again.
  void disconnectWaiting(String key) {
    waiting.stream().filter(each -> each.key.equals(key)).forEach(each -> each.client.disconnect());
  }
}
