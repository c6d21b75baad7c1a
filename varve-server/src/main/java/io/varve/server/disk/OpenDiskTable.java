// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import io.varve.engine.BusyException;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.serve.Attachment;
import io.varve.engine.serve.ClientProcess;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.serve.DiskSettings;
import io.varve.engine.serve.HeldDisk;
import io.varve.engine.shared.Migration;
import io.varve.engine.shared.Migrations;
import io.varve.server.runtime.ServerLog;
import java.time.InstantSource;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/// The disks and snapshots that are open, by [DiskHost.Known#key]. Thread-safe.
final class OpenDiskTable {
  /// Recorded for a guest that has not connected yet.
  private static final String DEFAULT_PROTOCOL = "nbd";

  private final DiskHost host;
  private final Migrations migrations;
  private final String server;
  private final InstantSource clock;
  private final ServerLog log;
  private final Map<String, OpenDisk> open = new ConcurrentHashMap<>();
  private final Map<String, DiskMeter> meters = new ConcurrentHashMap<>();
  private volatile boolean stopping;

  /// @param server this server's address
  OpenDiskTable(
      DiskHost host, Migrations migrations, String server, InstantSource clock, ServerLog log) {
    this.log = log;
    this.host = host;
    this.migrations = migrations;
    this.server = server;
    this.clock = clock;
  }

  String server() {
    return server;
  }

  /// This server's attachments that are not revoked, whether or not their disks are open.
  List<Attachment> attachments() {
    return host.attachments().local(null).stream()
        .filter(row -> !row.isRevoked() && row.owner().server().equals(server))
        .toList();
  }

  /// The migration of a disk; null if there is none, and for a snapshot.
  @Nullable Migration migration(DiskHost.Known known) {
    return known.address().snapshot() == null
        ? migrations.ofDisk(known.pool(), UUID.fromString(known.key()))
        : null;
  }

  /// Opens a disk if necessary. The caller must unpin it.
  ///
  /// @param client see [DiskHost.Claim#client]
  OpenDisk pin(DiskHost.Known known, String protocol, @Nullable ClientProcess client) {
    DiskHost.Claim claim = new DiskHost.Claim(server, protocol, client);
    while (true) {
      OpenDisk disk = open.computeIfAbsent(known.key(), _ -> create(known));
      if (stopping) {
        disk.beginStop();
      }
      if (disk.pin(() -> open(known, claim))) {
        return configured(disk);
      }
    }
  }

  /// Applies the disk's limits. A guest that has moved to another host stays fenced when its disk
  /// is opened again.
  private OpenDisk configured(OpenDisk pinned) {
    try {
      pinned.limiter().set(host.settings(pinned.known()));
      Migration migration = migration(pinned.known());
      if (migration != null && migration.arrived()) {
        pinned.device().fence(CompletableFuture.completedFuture(true));
      }
      return pinned;
    } catch (RuntimeException e) {
      pinned.unpin();
      throw e;
    }
  }

  /// If acknowledged writes were lost, the clients that wrote them are evicted. The row records
  /// this before the layer forgets it.
  private HeldDisk open(DiskHost.Known known, DiskHost.Claim claim) {
    HeldDisk held = host.open(known.address(), claim);
    held.recoveryNotes().forEach(log::warning);
    if (held.lacksDirectIo()) {
      log.warning(known.address() + " uses the page cache: its file system refuses direct I/O");
    }
    Attachment row = held.attachment();
    if (row == null || held.recovery() != HeldDisk.Recovery.LOST) {
      return held;
    }
    try {
      if (held.isResumed()) {
        host.attachments()
            .update(List.of(row), now -> now.revoked().withContent(Attachment.Content.WRITES_LOST));
      }
      held.acknowledgeLoss();
      if (held.isResumed()) {
        throw new BusyException(
            ProblemCode.CONFLICT,
            "writes to '%s' that the last server acknowledged are lost".formatted(known.address()),
            "Stop its VM, and start it again.");
      }
      return held;
    } catch (RuntimeException e) {
      held.close();
      throw e;
    }
  }

  private OpenDisk create(DiskHost.Known known) {
    DiskMeter meter = meters.computeIfAbsent(known.key(), _ -> new DiskMeter());
    return new OpenDisk(
        known, meter, host.attachments(), clock, disk -> open.remove(known.key(), disk));
  }

  /// Gives the open disks of a pool the limits that are stored for them.
  void applySettings(UUID pool) {
    Map<UUID, DiskSettings> settings = host.settings(pool);
    for (OpenDisk disk : open.values()) {
      Attachment row = disk.attachment();
      if (row != null && disk.known().pool().equals(pool)) {
        disk.limiter().set(settings.getOrDefault(row.disk(), DiskSettings.DEFAULT));
      }
    }
  }

  /// Pins a disk that is open.
  ///
  /// @throws BusyException if it is not
  OpenDisk pinOpen(String key) {
    OpenDisk disk = find(key);
    if (disk == null || !disk.pin(disk::held)) {
      throw new BusyException(
          ProblemCode.CONFLICT,
          "no client has the disk " + key + " open any more",
          "Try again: the disk is no longer in use.");
    }
    return disk;
  }

  /// Opens the disk of an attachment, and keeps it open for the clients that the row awaits.
  void reopen(Attachment row) {
    DiskHost.Known known = host.find(row.disk().toString());
    if (known == null) {
      throw new NotFoundException(
          ProblemCode.DISK_NOT_FOUND, "no readable pool contains the disk", "");
    }
    pin(known, row.protocol(), null).unpin();
  }

  /// Opens a disk for a running guest whose process is not known.
  void reserve(DiskHost.Known known) {
    pin(known, DEFAULT_PROTOCOL, ClientProcess.UNKNOWN).unpin();
  }

  /// Closes a disk whose attachment is revoked.
  void closeRevoked(OpenDisk disk) {
    Attachment row = disk.attachment();
    disk.evict(row == null ? Runnable::run : close -> host.attachments().closeRevoked(row, close));
  }

  /// True if closing the disk has missed its deadline. Its files are then still open.
  boolean isHung(String key) {
    OpenDisk disk = open.get(key);
    return disk != null && disk.deadline().isHung();
  }

  /// Null unless the disk is open.
  @Nullable OpenDisk find(String key) {
    OpenDisk disk = open.get(key);
    return disk == null || disk.heldNow() == null ? null : disk;
  }

  List<OpenDisk> all() {
    return open.values().stream().filter(disk -> disk.heldNow() != null).toList();
  }

  /// Includes disks that are being opened or closed, and never waits for them.
  List<OpenDisk> entries() {
    return List.copyOf(open.values());
  }

  /// For every disk that was opened since the server started.
  Map<String, DiskMeter> meters() {
    return Collections.unmodifiableMap(meters);
  }

  /// See [OpenDisk#beginStop].
  void beginStop() {
    stopping = true;
    open.values().forEach(OpenDisk::beginStop);
  }
}
