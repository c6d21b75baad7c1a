// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.VarveException;
import io.varve.engine.serve.Attachment;
import io.varve.engine.serve.Attachments;
import io.varve.engine.serve.ClientProcess;
import io.varve.server.runtime.ServerLog;
import io.varve.server.runtime.ThreadDump;
import java.io.IOException;
import java.time.Instant;
import java.time.InstantSource;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;

/// Keeps the open disks in step with their attachment rows and settings, which other processes and
/// hosts change.
final class AttachmentMonitor {
  private final Attachments attachments;
  private final OpenDiskTable table;
  private final InstantSource clock;
  private final ServerLog log;
  private final Runnable onEvicted;
  private final Instant graceEnd;

  /// The pools whose revocations are being checked.
  private final Set<UUID> checking = ConcurrentHashMap.newKeySet();

  /// The disks that are being closed, each by a thread of its own.
  private final Set<OpenDisk> closing = ConcurrentHashMap.newKeySet();

  /// The last failure that was logged, by epoch.
  private final Map<UUID, String> logged = new ConcurrentHashMap<>();

  /// The same by pool, for [#poll].
  private final Map<UUID, String> unreadable = new ConcurrentHashMap<>();

  /// The same by epoch, for [#close].
  private final Map<UUID, String> unclosed = new ConcurrentHashMap<>();

  private volatile boolean starting = true;

  AttachmentMonitor(
      Attachments attachments,
      OpenDiskTable table,
      InstantSource clock,
      ServerLog log,
      Runnable onEvicted) {
    this.attachments = attachments;
    this.table = table;
    this.clock = clock;
    this.log = log;
    this.onEvicted = onEvicted;
    this.graceEnd = clock.instant().plus(OpenDisk.RECONNECT_GRACE);
  }

  /// True until the first [#reconcile] has tried every disk.
  boolean isStarting() {
    return starting;
  }

  /// Opens the disks that this server has rows for, and drops the processes that have exited.
  synchronized void reconcile() throws IOException {
    try {
      List<Attachment> own = table.attachments();
      logged.keySet().retainAll(own.stream().map(Attachment::epoch).toList());
      for (Attachment row : own) {
        String key = row.disk().toString();
        if (!row.needsReset() && table.find(key) == null && !table.isHung(key)) {
          reopen(row);
        }
      }
    } finally {
      starting = false;
    }
    for (OpenDisk disk : table.all()) {
      disk.expire();
    }
    attachments.deleteStale();
    for (Attachment row : attachments.local(null)) {
      Set<ClientProcess> exited = row.isRevoked() ? exited(row) : Set.of();
      if (!exited.isEmpty() || (row.isRevoked() && row.clients().isEmpty())) {
        attachments.forget(row, exited);
      }
    }
  }

  private static Set<ClientProcess> exited(Attachment row) throws IOException {
    Set<ClientProcess> exited = new HashSet<>();
    for (ClientProcess process : row.clients()) {
      if (process.isKnown() && !process.isAlive()) {
        exited.add(process);
      }
    }
    return exited;
  }

  private void reopen(Attachment row) throws IOException {
    try {
      table.reopen(row);
    } catch (VarveException e) {
      if (e.code() == ProblemCode.CONFLICT) {
        // The row has changed since it was read.
        return;
      }
      if (!e.reason().equals(logged.put(row.epoch(), e.reason()))) {
        String state = e instanceof BusyException ? "waiting to" : "cannot";
        log.warning("%s reopen %s for its clients: %s".formatted(state, row.export(), e.reason()));
      }
      Set<ClientProcess> awaited = new HashSet<>(row.clients());
      awaited.removeAll(exited(row));
      awaited.remove(ClientProcess.UNKNOWN);
      if (awaited.isEmpty() && clock.instant().isAfter(graceEnd)) {
        attachments.release(row);
      }
    }
  }

  /// Starts a check of each pool that has open disks. A pool that hangs delays no other.
  void pollRevocations() {
    reportHangs();
    table.entries().stream()
        .map(disk -> disk.known().pool())
        .distinct()
        .filter(checking::add)
        .forEach(pool -> Thread.ofPlatform().daemon().name("revocations").start(() -> poll(pool)));
  }

  private void reportHangs() {
    List<String> hung =
        table.entries().stream()
            .filter(disk -> disk.deadline().expire())
            .map(OpenDisk::name)
            .sorted()
            .toList();
    if (!hung.isEmpty()) {
      log.error(
          "closing %s has taken more than %d s: refusing %s until that ends. Thread dump:"
              .formatted(
                  String.join(", ", hung),
                  CloseDeadline.LIMIT.toSeconds(),
                  hung.size() == 1 ? "this disk" : "these disks"));
      ThreadDump.lines().forEach(log::info);
    }
  }

  private void poll(UUID pool) {
    try {
      closeRevoked(pool);
      table.applySettings(pool);
      unreadable.remove(pool);
    } catch (VarveException e) {
      // The image locks still exclude other writers.
      if (!e.reason().equals(unreadable.put(pool, e.reason()))) {
        log.error("cannot check the attachments of a pool: " + e.reason());
      }
    } finally {
      checking.remove(pool);
    }
  }

  /// Starts closing the disks whose epochs are revoked. A disk that hangs delays no other.
  private void closeRevoked(UUID pool) {
    List<OpenDisk> disks =
        table.entries().stream().filter(disk -> disk.known().pool().equals(pool)).toList();
    Set<UUID> live =
        attachments.local(pool).stream()
            .filter(row -> !row.isRevoked())
            .map(Attachment::epoch)
            .collect(Collectors.toSet());
    for (OpenDisk disk : disks) {
      Attachment row = disk.attachment();
      if (row != null && !live.contains(row.epoch()) && closing.add(disk)) {
        Thread.ofPlatform()
            .daemon()
            .name("close " + disk.name())
            .start(() -> close(disk, row.epoch()));
      }
    }
  }

  /// Disconnects the disk's clients and closes it, unless its row was only lost.
  private void close(OpenDisk disk, UUID epoch) {
    try {
      if (!disk.restoreRow()) {
        log.warning(
            "%s was detached by force or taken over: disconnecting its clients"
                .formatted(disk.name()));
        table.closeRevoked(disk);
        onEvicted.run();
      }
    } catch (VarveException e) {
      if (!e.reason().equals(unclosed.put(epoch, e.reason()))) {
        log.error("cannot close %s: %s".formatted(disk.name(), e.reason()));
      }
    } finally {
      closing.remove(disk);
    }
  }
}
