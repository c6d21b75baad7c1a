// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import io.varve.engine.BusyException;
import io.varve.engine.Varve;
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
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/// Puts back what clients had written and not flushed when the last server was killed: see
/// [UnflushedWrites]. Order:
///
/// 1. the data is copied out of the layers, if their times show no write since the kill
/// 2. the copy gets its name: from here on the server may touch the layers
/// 3. the disk is opened, which finishes a snapshot that the kill cut short
/// 4. the disk is written and flushed
/// 5. the text file of the disk is emptied, and then the copy and the notes go
///
/// Each step can be repeated. Nothing is put back into a disk that has gone another way since.
public final class LeftWrites {
  static final String NOTES = ".notes";

  /// Each waits five seconds for a lock.
  private static final int MOST_ATTEMPTS = 6;

  private final DiskHost host;
  private final ClientNotes clients;
  private final Consumer<String> log;

  /// @param clients as the last server has left them
  public LeftWrites(Varve varve, ClientNotes clients, Consumer<String> log) {
    this.host = DiskHost.of(varve);
    this.clients = clients;
    this.log = log;
  }

  /// Before any client comes. False if something could not be put back.
  public boolean putBack() throws IOException {
    List<String> keys = clients.keys();
    // Opening one disk may finish a snapshot of another, and touch its layer.
    List<String> ready =
        each(
            keys,
            key -> {
              tryAgain(key);
              if (isCutShort(key)) {
                copy(key);
              }
            });
    return each(ready, this::putBack).size() == keys.size();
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
                .formatted(name(key), e.getMessage()));
      }
    }
    return done;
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
  private void tryAgain(String key) throws IOException {
    Path owed = clients.file(key, DiskHost.OWED);
    NotedLayers noted = noted(key);
    if (noted != null
        && Files.exists(owed)
        && noted.isLastWrittenSince(Files.getLastModifiedTime(owed).toMillis())) {
      clients.copies().delete(key);
    }
    Files.deleteIfExists(owed);
  }

  private boolean isCutShort(String key) throws IOException {
    return noted(key) != null && host.hasUnfinishedVerb(find(key).address());
  }

  private DiskHost.Known find(String key) throws IOException {
    DiskHost.Known disk = host.find(key);
    if (disk == null) {
      throw new IOException("no pool that can be read has the disk");
    }
    return disk;
  }

  private String name(String key) {
    DiskHost.Known disk = host.find(key);
    return disk == null ? key : disk.address().toString();
  }

  private List<Note> changes(String key, NotedLayers noted) throws IOException {
    return NoteFile.read(clients.file(key, NOTES)).stream()
        .filter(each -> each.layer() >= noted.from())
        .toList();
  }

  /// Makes no copy where nothing was written, or a layer was touched since the kill.
  private void copy(String key) throws IOException {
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

  private void putBack(String key) throws IOException {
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
    if (copy == null && writes == 0) {
      return;
    }
    // Without a copy too: the layers of a pool that is away must not count as changed.
    try (HeldDisk held = open(disk)) {
      if (copy == null || !(noted.endsWith(held) || noted.endsBeneath(held))) {
        log.accept(
            "%s was changed since its server was killed: left out %s that no client had flushed"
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
          "%s: put back %s that its clients had not flushed"
              .formatted(disk.address(), Count.of(writes, "write")));
    }
  }

  /// The text file comes first: with it and no copy, the next server would log the writes as lost.
  private void forget(String key) throws IOException {
    if (lines(key).isEmpty()) {
      Files.deleteIfExists(clients.about(key));
    } else {
      clients.await(key);
    }
    clients.copies().delete(key);
    Files.deleteIfExists(clients.file(key, NOTES));
  }

  /// A snapshot may still have the disk's lock: it waits in vain for the guest to freeze or thaw.
  private HeldDisk open(DiskHost.Known disk) {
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
