// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import io.varve.engine.file.AtomicFile;
import io.varve.engine.serve.DiskHost;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/// What tells other programs, and the next server, which disks have clients: see
/// [DiskHost#CLIENTS]. Any thread.
public final class ClientNotes {
  /// QEMU tries to connect every 16 seconds at least.
  private static final Duration COMING_BACK = Duration.ofSeconds(30);

  private static final Path BOOT = Path.of("/proc/sys/kernel/random/boot_id");

  private final Path folder;

  /// When the last disk was added to those that are awaited. Guarded by this.
  private long since;

  /// Disks whose clients may come back. Guarded by this.
  private final Set<String> awaited = new HashSet<>();

  private volatile boolean ending;

  /// @param folder of the server's sockets; best in memory
  public ClientNotes(Path folder) {
    this.folder = folder;
  }

  /// This start of the host.
  static String boot() throws IOException {
    return Files.readString(BOOT).strip();
  }

  Path about(String key) {
    return folder.resolve(key + DiskHost.CLIENTS);
  }

  /// The disks that have notes.
  List<String> keys() throws IOException {
    List<String> keys = new ArrayList<>();
    if (Files.isDirectory(folder)) {
      try (var files = Files.newDirectoryStream(folder, "*" + DiskHost.CLIENTS)) {
        for (Path file : files) {
          String name = file.getFileName().toString();
          keys.add(name.substring(0, name.length() - DiskHost.CLIENTS.length()));
        }
      }
    }
    return keys;
  }

  /// Waits for the clients of the previous server, unless the host has been restarted since.
  public void awaitLeft() throws IOException {
    for (String key : keys()) {
      if (Files.readString(about(key)).startsWith(boot())) {
        await(key);
      } else {
        Files.delete(about(key));
      }
    }
  }

  /// A client has the disk from now on.
  synchronized void begin(String key) throws IOException {
    awaited.remove(key);
    Files.writeString(about(key), boot() + "\nopen\n");
  }

  /// All that was written is in the disk, and its clients may come back: verbs that they would not
  /// survive leave it alone.
  synchronized void await(String key) throws IOException {
    hold(key);
    awaited.add(key);
    since = System.nanoTime();
  }

  /// The same without an end: until [#begin] or [#end].
  void hold(String key) throws IOException {
    AtomicFile.singleWriter(about(key)).withoutFlush().write(boot() + "\n");
  }

  /// Its last client has left. A server that ends sends them away: they wait for the next one.
  void end(String key) throws IOException {
    if (ending) {
      await(key);
    } else {
      Files.deleteIfExists(about(key));
    }
  }

  /// Clients that leave from now on are sent away.
  public void serverEnds() {
    ending = true;
  }

  /// True if there is a note of any disk.
  public boolean isAnyLeft() throws IOException {
    return !keys().isEmpty();
  }

  /// Nobody comes back.
  public synchronized void forgetAll() throws IOException {
    for (String key : awaited) {
      Files.deleteIfExists(about(key));
    }
    awaited.clear();
  }

  /// The disks whose clients may come back.
  synchronized List<String> awaited() {
    return List.copyOf(awaited);
  }

  /// Told again and again: clients that have not come back in time have ended.
  synchronized void forgetAbsent() throws IOException {
    if (!awaited.isEmpty() && !ending && System.nanoTime() - since > COMING_BACK.toNanos()) {
      forgetAll();
    }
  }
}
