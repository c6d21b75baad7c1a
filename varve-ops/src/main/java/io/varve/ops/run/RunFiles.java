// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.run;

import io.varve.api.run.Run;
import io.varve.engine.file.AtomicFile;
import io.varve.engine.file.RecordFolder;
import io.varve.ops.json.ApiJson;
import java.io.Closeable;
import java.io.IOException;
import java.nio.charset.CharacterCodingException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import tools.jackson.core.JacksonException;

/// The home's directory `running`, which has the runs that are not yet in the audit log.
///
/// | File | Content |
/// |---|---|
/// | `lock` | the process of each run locks one byte |
/// | `ID.run` | the run at its start, flushed |
/// | `ID.progress` | its latest state, not flushed |
/// | `ID.cancel` | empty; asks it to stop |
record RunFiles(Path folder) {
  /// @param updated its last sign of life
  record Stored(Instant updated, Run run) {}

  static RunFiles of(Path home) {
    return new RunFiles(home.resolve("running"));
  }

  private Path file(String id, String suffix) {
    return folder.resolve(id + suffix);
  }

  /// Null if another process or request has it.
  @Nullable Closeable tryLock(String id) throws IOException {
    return new NamedLocks(folder).tryLock(id);
  }

  boolean isAlive(String id) throws IOException {
    return new NamedLocks(folder).isHeld(id);
  }

  List<String> ids() throws IOException {
    return new RecordFolder(folder, ".run").names();
  }

  void create(Stored first) throws IOException {
    AtomicFile.of(file(first.run.id(), ".run")).write(ApiJson.compact(first));
  }

  void update(Stored latest) throws IOException {
    AtomicFile.of(file(latest.run.id(), ".progress")).withoutFlush().write(ApiJson.compact(latest));
  }

  /// Empty if the run has just ended.
  Optional<Stored> read(String id) throws IOException {
    try {
      return Optional.of(ApiJson.read(Files.readString(file(id, ".progress")), Stored.class));
    } catch (NoSuchFileException
        | CharacterCodingException
        | JacksonException _) { // It has none yet, or a power failure has emptied it.
    }
    try {
      return Optional.of(ApiJson.read(Files.readString(file(id, ".run")), Stored.class));
    } catch (NoSuchFileException _) {
      return Optional.empty();
    } catch (JacksonException e) {
      throw new IOException(file(id, ".run") + " is damaged; delete it", e);
    }
  }

  void cancel(String id) throws IOException {
    Files.writeString(file(id, ".cancel"), "");
    if (!isAlive(id)) {
      Files.deleteIfExists(file(id, ".cancel"));
    }
  }

  boolean isCancelled(String id) {
    return Files.exists(file(id, ".cancel"));
  }

  void delete(String id) throws IOException {
    for (String suffix : List.of(".progress", ".cancel", ".run")) {
      Files.deleteIfExists(file(id, suffix));
    }
  }
}
