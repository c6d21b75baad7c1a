// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import io.varve.engine.BusyException;
import io.varve.engine.model.Count;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.serve.HeldDisk;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.server.disk.NoteFile.Note;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/// Puts back what clients had written and not flushed when the last server was killed: see
/// [UnflushedWrites]. [PutBacks] decides when. Order:
///
/// 1. the data is copied out of the layers, if their times show no write since the kill
/// 2. the copy gets its name: from here on the server may touch the layers
/// 3. the disk is opened, which finishes a snapshot that the kill cut short
/// 4. the disk is written and flushed
/// 5. the text file of the disk is emptied, and then the copy and the notes go
///
/// Each step can be repeated. Nothing is put back into a disk that has gone another way since.
final class LeftWrites {
  static final String NOTES = ".notes";

  /// Each waits five seconds for a lock.
  static final int MOST_ATTEMPTS = 6;

  private final DiskHost host;
  private final ClientNotes clients;
  private final Consumer<String> log;

  LeftWrites(DiskHost host, ClientNotes clients, Consumer<String> log) {
    this.host = host;
    this.clients = clients;
    this.log = log;
  }

  /// The lines of a disk's text file; none where the host has been restarted since.
  private List<String> lines(String key) throws IOException {
    List<String> lines = Files.readAllLines(clients.about(key));
    return !lines.isEmpty() && lines.getFirst().equals(ClientNotes.boot()) ? lines : List.of();
  }

  /// Null if all that was written is in the disk.
  private @Nullable NotedLayers noted(String key) throws IOException {
    List<String> lines = lines(key);
    return lines.size() > 1 ? NotedLayers.read(lines) : null;
  }

  /// A server that gave up may have left its copy. A VM may have written to the file since then.
  void tryAgain(String key) throws IOException {
    Path owed = clients.file(key, DiskHost.OWED);
    NotedLayers noted = noted(key);
    if (noted != null
        && Files.exists(owed)
        && noted.isLastWrittenSince(Files.getLastModifiedTime(owed).toMillis())) {
      clients.copies().delete(key);
    }
    Files.deleteIfExists(owed);
  }

  /// About what the copy of the disk takes; 0 if there is nothing to put back.
  long bytes(String key) throws IOException {
    NotedLayers noted = noted(key);
    if (noted == null) {
      return 0;
    }
    // The notes of a disk whose pool is away have to stay.
    find(key);
    Path copy = clients.copies().find(key);
    return copy == null ? LeftCopy.bytes(changes(key, noted)) : Files.size(copy);
  }

  boolean hasUnfinishedVerb(String key) throws IOException {
    return host.hasUnfinishedVerb(find(key).address());
  }

  /// Called once all disks with an unfinished verb have their copies.
  void finishVerb(String key) throws IOException {
    openPatiently(find(key)).close();
  }

  DiskHost.Known find(String key) throws IOException {
    DiskHost.Known disk = host.find(key);
    if (disk == null) {
      throw new IOException("no readable pool contains the disk");
    }
    return disk;
  }

  private List<Note> changes(String key, NotedLayers noted) throws IOException {
    return NoteFile.read(clients.file(key, NOTES)).stream()
        .filter(each -> each.layer() >= noted.from())
        .toList();
  }

  /// Makes no copy where nothing was written, or a layer was touched since the kill.
  void copy(String key) throws IOException {
    NotedLayers noted = noted(key);
    if (noted == null || clients.copies().find(key) != null) {
      return;
    }
    List<Note> changes = changes(key, noted);
    if (changes.isEmpty() || !Files.exists(noted.last())) {
      return;
    }
    // The lock keeps writers away until the copy is whole.
    try (var _ = FileStorage.open(noted.last(), FileAccess.READ_ONLY, LockMode.SHARED_READER)) {
      if (noted.isUntouchedSince(NoteFile.lastAlive(clients.file(key, NOTES)))) {
        // In the order of the disk, neighbours become one write, and the store flushes long runs.
        List<Note> latest = LatestChanges.of(changes);
        Path copy = clients.copies().choose(key, LeftCopy.bytes(latest));
        LeftCopy.make(latest, noted.layers(), copy);
      }
    }
  }

  /// @throws BusyException if a verb has the lock of the disk's family
  void putBack(String key) throws IOException {
    NotedLayers noted = noted(key);
    if (noted != null) {
      DiskHost.Known disk = find(key);
      copy(key);
      write(disk, noted);
    }
    forget(key);
  }

  private void write(DiskHost.Known disk, NotedLayers noted) throws IOException {
    String key = disk.key();
    Path copy = clients.copies().find(key);
    int writes = changes(key, noted).size();
    // Without a copy too: the layers of a pool that is away must not count as changed.
    try (HeldDisk held = host.open(disk.address())) {
      if (copy == null || !(noted.endsWith(held) || noted.endsBeneath(held))) {
        log.accept(
            "%s was modified after its server crashed: discarded %s of unflushed writes"
                .formatted(disk.address(), Count.of(writes, "write")));
        return;
      }
      if (!noted.endsWith(held)) {
        // After another kill this layer may not be empty any more.
        Files.writeString(clients.about(key), held.file() + "\n", StandardOpenOption.APPEND);
      }
      LeftCopy.writeInto(copy, held.chain());
      held.chain().flush();
      log.accept(
          "%s: replayed %s of unflushed writes"
              .formatted(disk.address(), Count.of(writes, "write")));
    }
  }

  /// The text file comes first: with it and no copy, the next server would log the writes as lost.
  void forget(String key) throws IOException {
    if (lines(key).isEmpty()) {
      Files.deleteIfExists(clients.about(key));
    } else {
      clients.await(key);
    }
    clients.copies().delete(key);
    Files.deleteIfExists(clients.file(key, NOTES));
    Files.deleteIfExists(clients.file(key, DiskHost.PUTTING));
  }

  /// A snapshot may still have the disk's lock: it waits in vain for the guest to freeze or thaw.
  private HeldDisk openPatiently(DiskHost.Known disk) {
    for (int attempt = 1; true; attempt++) {
      try {
        return host.open(disk.address());
      } catch (BusyException e) {
        if (attempt == MOST_ATTEMPTS) {
          throw e;
        }
      }
    }
  }
}
