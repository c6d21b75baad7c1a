// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.metadata;

import io.varve.engine.VarveException;
import io.varve.engine.file.AtomicFile;
import io.varve.engine.internal.metadata.PoolLog.Place;
import io.varve.engine.internal.pool.PoolLocks;
import io.varve.engine.internal.pool.PoolSite;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.UUID;

/// Copies of the books of all pools that were used, in the home folder: for lists while a pool is
/// away. Nothing is changed by what they tell, so they are not flushed.
final class LogCache {
  private final Path folder;

  LogCache(Path home) {
    this.folder = home.resolve("books");
  }

  private Path file(UUID pool) {
    return folder.resolve(pool.toString());
  }

  boolean exists(UUID pool) {
    return Files.exists(file(pool));
  }

  /// What was last known of a pool, to be read.
  ///
  /// @param refusal why it cannot be changed
  PoolLog of(PoolSite site, VarveException refusal, PoolLocks locks) {
    UUID pool = site.row().id();
    return new PoolLog(new Place(site, new LogFile(file(pool), pool), refusal), locks);
  }

  /// The rows that were last known of a pool.
  Tables of(UUID pool) {
    Tables tables = new Tables();
    try {
      new LogFile(file(pool), pool).read(tables);
    } catch (IOException _) {
      tables.clear();
    }
    return tables;
  }

  /// Brings the copy up to the books, if they have changed.
  void keep(PoolLog book) {
    Path copy = file(book.site().row().id());
    Path own = book.site().root().resolve(LogFile.NAME);
    try {
      if (!Files.exists(copy) || Files.size(copy) != book.length()) {
        Files.createDirectories(folder);
        AtomicFile.of(copy)
            .withoutFlush()
            .preparedBy(
                made -> Files.setPosixFilePermissions(made, Files.getPosixFilePermissions(own)))
            .write(Files.readAllBytes(own));
      }
    } catch (IOException _) {
      // Then lists have an older one, or none.
    }
  }

  void delete(UUID pool) {
    try {
      Files.deleteIfExists(file(pool));
    } catch (IOException _) {
      // It is overwritten should the pool come back.
    }
  }
}
