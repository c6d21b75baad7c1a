// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import io.varve.engine.BusyException;
import io.varve.engine.Varve;
import io.varve.engine.model.Count;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.serve.HeldDisk;
import io.varve.image.ExtentKind;
import io.varve.image.GuestOffset;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainExtent;
import io.varve.server.disk.NoteFile.Note;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/// Puts back what clients had written and not flushed when the last server was killed: see
/// [UnflushedWrites]. Order:
///
/// 1. the data is copied out of the layers into a file of its own, since new writes may take the
///    room that it lies in
/// 2. that file gets its name: from here on the notes are not needed
/// 3. the disk is written and flushed, and the file goes
///
/// Each step can be repeated. Nothing is put back into a disk that has gone another way since.
public final class LeftWrites {
  static final String NOTES = ".notes";

  /// Begins a line of the notes' text file: the number of the first layer that counts.
  static final String FROM = "from ";

  /// No request goes on for longer after the server has told that it lives.
  private static final long ALIVE_MILLIS = 500;

  /// Each waits five seconds for a lock.
  private static final int MOST_ATTEMPTS = 6;

  private final Varve varve;
  private final ClientNotes clients;
  private final Consumer<String> log;

  /// @param clients as the last server has left them
  public LeftWrites(Varve varve, ClientNotes clients, Consumer<String> log) {
    this.varve = varve;
    this.clients = clients;
    this.log = log;
  }

  /// Before any client comes. False if something could not be put back.
  public boolean putBack() throws IOException {
    // All are judged first. Opening one disk may finish a snapshot of another, and touch its layer.
    Set<String> untouched = new HashSet<>();
    List<String> keys = clients.keys();
    for (String key : keys) {
      Files.deleteIfExists(clients.file(key, DiskHost.OWED));
    }
    List<String> judged = each(keys, key -> judge(key, untouched));
    List<String> done = each(judged, key -> putBack(key, untouched.contains(key)));
    return done.size() == keys.size();
  }

  private interface Step {
    void on(String key) throws IOException;
  }

  /// Returns the disks for which the step has worked.
  private List<String> each(List<String> keys, Step step) throws IOException {
    List<String> done = new ArrayList<>();
    for (String key : keys) {
      try {
        step.on(key);
        done.add(key);
      } catch (IOException | RuntimeException e) {
        // The notes stay, and keep the disk from clients and verbs: the next start tries again.
        Files.write(clients.file(key, DiskHost.OWED), new byte[0]);
        log.accept(
            "%s: what clients had written cannot be put back: %s"
                .formatted(name(DiskHost.of(varve).find(key), key), e.getMessage()));
      }
    }
    return done;
  }

  /// The lines of a disk's text file; none where the host has been restarted since.
  private List<String> lines(String key) throws IOException {
    List<String> lines = Files.readAllLines(clients.about(key));
    return !lines.isEmpty() && lines.getFirst().equals(ClientNotes.boot()) ? lines : List.of();
  }

  private void judge(String key, Set<String> untouched) throws IOException {
    List<String> lines = lines(key);
    if (lines.size() > 1 && clients.copies().find(key) == null) {
      long alive = NoteFile.lastAlive(clients.file(key, NOTES));
      if (Noted.read(lines).isUntouchedSince(alive + ALIVE_MILLIS)) {
        untouched.add(key);
      }
    }
  }

  private void putBack(String key, boolean untouched) throws IOException {
    List<String> lines = lines(key);
    if (lines.size() > 1) {
      DiskHost.Known disk = DiskHost.of(varve).find(key);
      if (disk == null) {
        throw new IOException("no pool that can be read has the disk");
      }
      putBack(disk, Noted.read(lines), untouched);
    }
    forget(key, !lines.isEmpty());
  }

  private static String name(DiskHost.@Nullable Known disk, String key) {
    return disk == null ? key : disk.address().toString();
  }

  private void forget(String key, boolean waits) throws IOException {
    clients.copies().delete(key);
    if (waits) {
      clients.await(key);
    } else {
      Files.deleteIfExists(clients.about(key));
    }
    Files.deleteIfExists(clients.file(key, NOTES));
  }

  /// @param layers of the disk, by their numbers
  /// @param from the first of them that was not durable
  private record Noted(List<Path> layers, int from) {
    static Noted read(List<String> lines) {
      List<Path> layers = new ArrayList<>();
      int from = 0;
      for (String line : lines.subList(1, lines.size())) {
        if (line.startsWith(FROM)) {
          from = Integer.parseInt(line, FROM.length(), line.length(), 10);
        } else {
          layers.add(Path.of(line));
        }
      }
      return new Noted(layers, from);
    }

    /// True if nobody has written to the layers since: where the data of a client lay, there may be
    /// anything after a merge, or a VM that was started without the server.
    boolean isUntouchedSince(long millis) throws IOException {
      for (Path layer : layers.subList(from, layers.size())) {
        if (!Files.exists(layer) || Files.getLastModifiedTime(layer).toMillis() > millis) {
          return false;
        }
      }
      return true;
    }
  }

  private void putBack(DiskHost.Known disk, Noted noted, boolean untouched) throws IOException {
    String key = disk.key();
    Path copied = clients.copies().find(key);
    List<Note> changes = List.of();
    if (copied == null) {
      changes =
          NoteFile.read(clients.file(key, NOTES)).stream()
              .filter(each -> each.layer() >= noted.from)
              .toList();
      if (changes.isEmpty()) {
        return;
      }
      // Before the disk is opened, which may touch the layers.
      long bytes = untouched ? LeftCopy.bytes(changes) : 0;
      copied = clients.copies().choose(key, bytes);
    }
    try (HeldDisk held = open(disk)) {
      if (!changes.isEmpty()) {
        if (!untouched || !isTheSame(held, noted.layers.getLast())) {
          log.accept(
              "%s was changed since its server was killed: left out %s that no client had flushed"
                  .formatted(disk.address(), Count.of(changes.size(), "write")));
          return;
        }
        LeftCopy.make(changes, noted.layers, copied);
      }
      long writes = LeftCopy.writeInto(copied, held.chain());
      held.chain().flush();
      log.accept(
          "%s: put back %s that its clients had not flushed"
              .formatted(disk.address(), Count.of(writes, "write")));
    }
  }

  /// A snapshot may still have the disk's lock: it waits in vain for the guest to freeze or thaw.
  private HeldDisk open(DiskHost.Known disk) {
    for (int attempt = 1; true; attempt++) {
      try {
        return DiskHost.of(varve).open(disk.address());
      } catch (BusyException e) {
        if (attempt == MOST_ATTEMPTS) {
          throw e;
        }
      }
    }
  }

  /// True if the disk still writes to the layer that it wrote to last. The kill may have cut a
  /// snapshot short: then an empty layer may lie on it.
  private static boolean isTheSame(HeldDisk held, Path last) throws IOException {
    if (isSame(held.file(), last)) {
      return true;
    }
    Chain chain = held.chain();
    return chain.depth() > 1 && isSame(Path.of(chain.layer(1).name()), last) && isEmpty(chain);
  }

  private static boolean isSame(Path one, Path other) {
    return one.toAbsolutePath().normalize().equals(other.toAbsolutePath().normalize());
  }

  /// True if the active layer holds nothing.
  private static boolean isEmpty(Chain chain) throws IOException {
    for (long at = 0; at < chain.size(); ) {
      ChainExtent extent = chain.where(GuestOffset.of(at), chain.size() - at);
      if (extent.depth() == 0 && extent.kind() != ExtentKind.NONE) {
        return false;
      }
      at = extent.end();
    }
    return true;
  }
}
