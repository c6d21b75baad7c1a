// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import io.varve.engine.Varve;
import io.varve.engine.VarveException;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.serve.GuestHost;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/// Disks that the server has open itself, since a guest had them from the last server. QEMU
/// connects again with the guest's next request, which may be hours away. Until then the disk is in
/// use all the same: a snapshot of the VM has it, and nobody changes it beneath the guest. Any
/// thread.
final class KeptPlaces {
  /// QEMU tries to connect every 16 seconds at least while a request waits.
  private static final Duration COMING_BACK = Duration.ofSeconds(30);

  private static final Duration BETWEEN_LOOKS = Duration.ofMinutes(1);

  private final Varve varve;
  private final ServedDisks disks;

  private final GuestResets resets;
  private final Path socket;
  private final ClientProcesses processes;
  private final List<String> awaited;
  private final long started;
  private final Map<String, Place> kept = new ConcurrentHashMap<>();

  /// Disks that a later process has joined: a tool, or the VM started anew.
  private final Set<String> visited = ConcurrentHashMap.newKeySet();

  private final long firstLook = System.nanoTime() + COMING_BACK.toNanos();
  private volatile boolean ready;
  private long nextLook = firstLook;

  /// @param since by [ProcessClock]; the process of the guest is older
  private record Place(OpenDisk disk, long since) {}

  /// @param socket where guests ask for their disks
  KeptPlaces(
      Varve varve,
      ServedDisks disks,
      ClientNotes notes,
      GuestResets resets,
      ClientProcesses processes,
      Path socket)
      throws IOException {
    this.processes = processes;
    this.started = ProcessClock.now();
    this.resets = resets;
    this.awaited = notes.awaited();
    this.ready = awaited.isEmpty();
    this.varve = varve;
    this.disks = disks;
    this.socket = socket;
  }

  /// False until all of them are open.
  boolean isReady() {
    return ready;
  }

  /// Told again and again: opens them, and lets go of those whose VM has ended.
  void look() throws IOException {
    if (!ready) {
      try {
        openAll();
      } finally {
        ready = true;
      }
    }
    if (System.nanoTime() - firstLook < 0) {
      return;
    }
    boolean late = System.nanoTime() - nextLook > 0;
    for (Map.Entry<String, Place> each : kept.entrySet()) {
      OpenDisk disk = each.getValue().disk;
      boolean left = disk.clients() == 0 && visited.remove(each.getKey());
      if ((late || left) && !isHad(disk)) {
        release(each.getKey());
      }
    }
    if (late) {
      nextLook = System.nanoTime() + BETWEEN_LOOKS.toNanos();
    }
  }

  private boolean isHad(OpenDisk disk) {
    return GuestHost.of(varve).isHad(disk.name(), socket);
  }

  private void openAll() throws IOException {
    for (String key : awaited) {
      keepFromLastServer(key);
    }
  }

  /// For a disk that a guest had from the last server, once all its writes are in it.
  void keepFromLastServer(String key) throws IOException {
    if (!resets.keeps(key)) {
      keep(key, started);
    }
  }

  /// From now on the disk is in use, until its guest has come back or has ended.
  void keep(String key) throws IOException {
    keep(key, ProcessClock.now());
  }

  private synchronized void keep(String key, long since) throws IOException {
    if (kept.containsKey(key)) {
      return;
    }
    DiskHost.Known disk = DiskHost.of(varve).find(key);
    if (disk != null) {
      open(disk, since);
    }
  }

  private void open(DiskHost.Known disk, long since) throws IOException {
    try {
      OpenDisk open = disks.join(disk);
      open.keep(true);
      kept.put(disk.key(), new Place(open, since));
      if (open.clients() > 0) {
        joined(disk.key());
      }
    } catch (VarveException _) {
      // Its guest is told why when it comes.
    }
  }

  /// A client has joined a disk. The guest keeps its place itself from now on; a tool that looks at
  /// the disk meanwhile does not.
  void joined(String key) throws IOException {
    Place place = kept.get(key);
    if (place == null) {
      return;
    }
    Set<Long> asking = processes.asking();
    boolean guest = !asking.isEmpty();
    for (long process : asking) {
      long start = ProcessClock.startOf(process);
      guest &= start != ProcessClock.UNKNOWN && start < place.since;
    }
    if (guest) {
      release(key);
    } else {
      visited.add(key);
    }
  }

  boolean isAnyKept() {
    return !kept.isEmpty();
  }

  void release(String key) throws IOException {
    visited.remove(key);
    Place place = kept.remove(key);
    if (place != null) {
      place.disk.keep(false);
      disks.leave(place.disk);
    }
  }

  /// For a server that ends. The next one keeps them again.
  void releaseAll() throws IOException {
    ready = true;
    for (String key : kept.keySet()) {
      release(key);
    }
  }
}
