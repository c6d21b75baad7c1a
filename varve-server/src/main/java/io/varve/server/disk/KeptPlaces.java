// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import io.varve.engine.Varve;
import io.varve.engine.VarveException;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.serve.GuestHost;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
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
  private final ClientNotes notes;
  private final GuestResets resets;
  private final Path socket;
  private final Map<String, OpenDisk> kept = new ConcurrentHashMap<>();
  private volatile boolean ready;
  private long nextLook = System.nanoTime() + COMING_BACK.toNanos();

  /// @param socket where guests ask for their disks
  KeptPlaces(Varve varve, ServedDisks disks, ClientNotes notes, GuestResets resets, Path socket) {
    this.resets = resets;
    this.notes = notes;
    this.ready = notes.awaited().isEmpty();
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
    boolean late = System.nanoTime() - nextLook > 0;
    for (Map.Entry<String, OpenDisk> each : kept.entrySet()) {
      if (late && !isHad(each.getValue())) {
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
    for (String key : notes.awaited()) {
      if (!resets.keeps(key)) {
        keep(key);
      }
    }
  }

  /// From now on the disk is in use, until its guest has come back or has ended.
  synchronized void keep(String key) throws IOException {
    if (kept.containsKey(key)) {
      return;
    }
    DiskHost.Known disk = DiskHost.of(varve).find(key);
    if (disk != null) {
      open(disk);
    }
  }

  private void open(DiskHost.Known disk) throws IOException {
    try {
      OpenDisk open = disks.join(disk);
      open.keep(true);
      kept.put(disk.key(), open);
      if (open.clients() > 0) {
        // It came first.
        release(disk.key());
      }
    } catch (VarveException _) {
      // Its guest is told why when it comes.
    }
  }

  void release(String key) throws IOException {
    OpenDisk disk = kept.remove(key);
    if (disk != null) {
      disk.keep(false);
      disks.leave(disk);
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
