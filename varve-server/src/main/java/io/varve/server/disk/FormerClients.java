// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import io.varve.engine.DiskAddress;
import io.varve.engine.Varve;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.serve.GuestHost;
import io.varve.nbd.ExportRefusedException;
import io.varve.nbd.NbdServer;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;

/// Processes that have lost a disk by force. Each gets that name again only with the content that
/// it remembers: it would damage any other. Any thread.
final class FormerClients {
  /// Matches no disk.
  private static final String UNKNOWN = "";

  private final Varve varve;
  private final ServedDisks disks;
  private final ClientProcesses processes;
  private final Path socket;
  private final Path note;

  /// Replaced as a whole, under the lock of this.
  private volatile List<LostDisk> lost;

  /// Disks that were unchanged at their `attach`. No verb replaces their content while they stay
  /// open.
  private final Map<LostDisk, OpenDisk> returned = new ConcurrentHashMap<>();

  FormerClients(Varve varve, ServedDisks disks, ClientProcesses processes, Path socket)
      throws IOException {
    this.varve = varve;
    this.disks = disks;
    this.socket = socket;
    this.processes = processes;
    this.note = socket.resolveSibling("lost-disks");
    this.lost = LostDisk.read(note);
  }

  /// Takes a disk from its clients. It stays open until they are noted, so that no verb comes
  /// between.
  void take(NbdServer server, OpenDisk disk) throws IOException {
    if (!disk.join()) {
      return;
    }
    List<LostDisk> noted = new ArrayList<>();
    Set<Long> clients = new HashSet<>();
    Path file;
    try {
      if (disk.isKept()) {
        // The guest had it from the last server, and has not connected since.
        clients.addAll(GuestHost.of(varve).processes(disk.name(), socket));
      }
      clients.addAll(processes.disconnect(server, disk.name()));
      for (long client : clients) {
        noted.add(LostDisk.of(client, disk.known().address(), UNKNOWN));
      }
      replace(List.of(), noted);
      disks.takeFrom(server, disk);
      file = disk.held().file();
    } finally {
      disks.leave(disk);
    }
    // Closing has written to the file.
    String content = content(disk.known(), file);
    replace(noted, noted.stream().map(each -> each.with(content)).toList());
  }

  /// Keeps an unchanged disk for the processes that lost it: an idle guest connects late.
  void attached(DiskHost.Known known) throws IOException {
    List<Long> refused = refused(known);
    for (LostDisk each : living(known.address())) {
      if (!refused.contains(each.process())) {
        disks.keepPlace(known.key());
        OpenDisk disk = disks.openNow(known.key());
        if (disk != null && fits(each, known, disk.held().file())) {
          returned.put(each, disk);
        }
      }
    }
  }

  private boolean fits(LostDisk client, DiskHost.Known disk, Path active) throws IOException {
    OpenDisk kept = returned.get(client);
    return (kept != null && kept == disks.openNow(disk.key()))
        || client.content().equals(content(disk, active));
  }

  /// The processes that have lost a disk of this name, and may be the client that asks for it now.
  List<LostDisk> askingFor(DiskAddress name) throws IOException {
    List<LostDisk> named = living(name);
    Set<Long> asking = named.isEmpty() ? Set.of() : processes.asking();
    return named.stream().filter(each -> asking.contains(each.process())).toList();
  }

  /// Lets them have the disk if it is unchanged.
  ///
  /// @param disk joined by the caller, so that it stays unchanged
  void admit(List<LostDisk> asking, OpenDisk disk) throws IOException {
    for (LostDisk each : asking) {
      if (!fits(each, disk.known(), disk.held().file())) {
        throw ExportRefusedException.because(
            ("disk '%s' has changed since process %d was disconnected from it. Stop that"
                    + " process, then start its VM again")
                .formatted(disk.name(), each.process()));
      }
    }
  }

  /// They have their disk again.
  void forget(List<LostDisk> back) throws IOException {
    replace(back, List.of());
  }

  /// The processes that do not get this disk.
  List<Long> refused(DiskHost.Known disk) throws IOException {
    Set<Long> refused = new TreeSet<>();
    for (LostDisk each : living(disk.address())) {
      if (!fits(each, disk, DiskHost.of(varve).files(List.of(disk.address())).getFirst())) {
        refused.add(each.process());
      }
    }
    return List.copyOf(refused);
  }

  /// Called again and again: forgets processes that have ended. True if any is left.
  boolean look() throws IOException {
    for (LostDisk each : lost) {
      if (!each.lives()) {
        forget(List.of(each));
      }
    }
    return !lost.isEmpty();
  }

  private List<LostDisk> living(DiskAddress name) throws IOException {
    List<LostDisk> named = new ArrayList<>();
    for (LostDisk each : lost) {
      if (each.isMeantBy(name) && each.lives()) {
        named.add(each);
      }
    }
    return named;
  }

  /// Any program may have written to the file. A snapshot or a merge counts as a change too.
  private static String content(DiskHost.Known disk, Path active) throws IOException {
    BasicFileAttributes file = Files.readAttributes(active, BasicFileAttributes.class);
    // The times of a block device do not follow its writes.
    Object written = file.isRegularFile() ? file.lastModifiedTime() : UUID.randomUUID();
    return "%s %s %d %s".formatted(disk.key(), file.fileKey(), file.size(), written);
  }

  private synchronized void replace(List<LostDisk> old, List<LostDisk> fresh) throws IOException {
    List<LostDisk> next = new ArrayList<>(lost);
    old.forEach(next::remove);
    old.forEach(returned::remove);
    next.addAll(fresh);
    if (!next.equals(lost)) {
      lost = List.copyOf(next);
      LostDisk.write(note, next);
    }
  }
}
