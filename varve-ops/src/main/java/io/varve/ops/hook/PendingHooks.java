// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.hook;

import io.varve.api.sharing.RunHooks;
import io.varve.engine.file.AtomicFile;
import io.varve.engine.file.RecordFolder;
import io.varve.ops.json.ApiJson;
import io.varve.ops.run.NamedLocks;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import tools.jackson.core.JacksonException;

/// The snapshots whose after hooks are yet to run, so that upkeep can run them for a process that
/// was killed. Each has a file in `hooks/pending`, which its process locks. Thread-safe.
final class PendingHooks {
  private static final String SUFFIX = ".json";

  private record Open(String id, Closeable lock) {}

  private final Path folder;
  private final Map<RunHooks, Open> open = new ConcurrentHashMap<>();

  PendingHooks(Path home) {
    this.folder = new HookStore(home).folder().resolve("pending");
  }

  /// @param request for the after hooks of a snapshot that has failed
  void add(RunHooks request) throws IOException {
    String id = UUID.randomUUID().toString();
    open.put(request, new Open(id, Objects.requireNonNull(new NamedLocks(folder).tryLock(id))));
    AtomicFile.of(folder.resolve(id + SUFFIX)).write(ApiJson.compact(request));
  }

  void remove(RunHooks request) throws IOException {
    Open entry = open.remove(request);
    if (entry != null) {
      try (Closeable _ = entry.lock) {
        Files.deleteIfExists(folder.resolve(entry.id + SUFFIX));
      }
    }
  }

  /// Passes on the requests whose process has ended, and forgets them.
  void drain(Consumer<RunHooks> abandoned) throws IOException {
    for (String id : new RecordFolder(folder, SUFFIX).names()) {
      Path file = folder.resolve(id + SUFFIX);
      try (Closeable lock = new NamedLocks(folder).tryLock(id)) {
        if (lock != null && Files.exists(file)) {
          abandoned.accept(ApiJson.read(Files.readString(file), RunHooks.class));
          Files.delete(file);
        }
      } catch (JacksonException e) {
        throw new IOException(file + " is damaged; delete it", e);
      }
    }
  }
}
