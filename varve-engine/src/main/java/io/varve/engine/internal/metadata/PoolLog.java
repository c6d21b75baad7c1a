// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.metadata;

import io.varve.engine.VarveException;
import io.varve.engine.internal.pool.Call;
import io.varve.engine.internal.pool.PoolFile;
import io.varve.engine.internal.pool.PoolLocks;
import io.varve.engine.internal.pool.PoolSite;
import io.varve.engine.internal.pool.Problems;
import java.io.IOException;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The books of one pool as one engine has them. Within a transaction they are read once, and from
/// the first change on no other program writes to them.
final class PoolLog {
  /// Where they lie, and whether they can be written.
  ///
  /// @param file null for rows that are in memory already
  /// @param refusal null for the pool's own; else why there is only a copy to read
  record Place(PoolSite site, @Nullable LogFile file, @Nullable VarveException refusal) {
    private LogFile own() {
      if (file == null || refusal != null) {
        throw refusal == null ? new IllegalStateException("no file") : refusal;
      }
      return file;
    }
  }

  private final Place place;
  private final PoolLocks locks;
  private final Tables tables;
  private boolean seen;

  /// When the tables were last as the file is; see [Call#isRecent].
  private long readAt;

  private PoolLocks.@Nullable Held held;

  PoolLog(Place place, PoolLocks locks) {
    this(place, locks, new Tables());
  }

  private PoolLog(Place place, PoolLocks locks, Tables tables) {
    this.place = place;
    this.locks = locks;
    this.tables = tables;
  }

  /// What is known of a pool that has gone away since it was read.
  PoolLog asCopy(VarveException refusal) {
    return new PoolLog(new Place(place.site(), null, refusal), locks, tables);
  }

  PoolSite site() {
    return place.site();
  }

  /// True if the pool is where it was. Within a transaction it is.
  boolean isUsable(PoolSite now) throws IOException {
    if (seen || held != null) {
      return true;
    }
    if (isCopy() || !now.root().equals(site().root())) {
      return false;
    }
    if (Call.isRecent(readAt)) {
      return true;
    }
    return now.hasBooks() && PoolFile.read(now.root()).id().equals(now.row().id());
  }

  /// True for a copy of books that cannot be reached.
  boolean isCopy() {
    return place.refusal() != null;
  }

  /// Bytes of its file that hold transactions.
  long length() {
    return place.own().length();
  }

  /// The rows, as they were when this transaction asked first.
  Tables read() throws IOException {
    if (!seen && held == null) {
      if (isCopy()) {
        return readCopy();
      }
      if (!Call.isRecent(readAt)) {
        readFile();
      }
    }
    seen = true;
    return tables;
  }

  /// Returns false if there was nothing new.
  private boolean readFile() throws IOException {
    long now = System.nanoTime();
    boolean news = place.own().read(tables);
    readAt = now;
    return news;
  }

  /// There may be none, or one of which a crash left a part.
  Tables readCopy() {
    try {
      if (place.file() != null) {
        place.file().read(tables);
      }
    } catch (IOException _) {
      tables.clear();
    }
    seen = true;
    return tables;
  }

  boolean isHeld() {
    return held != null;
  }

  /// The rows to change. No other program does from here on.
  ///
  /// @param wait false where the transaction holds books that others may take later than these
  /// @throws RetryTransactionException if one did since this transaction has read them, or does now
  Tables change(boolean wait) throws IOException {
    // Refuses where there is only a copy.
    place.own();
    if (held == null) {
      UUID pool = site().row().id();
      PoolLocks.Held lock = wait ? locks.books(site()) : locks.tryBooks(site());
      if (lock == null) {
        throw RetryTransactionException.alone(pool);
      }
      boolean read = false;
      boolean news;
      try {
        news = readFile();
        read = true;
      } finally {
        if (!read) {
          lock.close();
        }
      }
      held = lock;
      if (news && seen) {
        throw RetryTransactionException.alone(pool);
      }
    }
    seen = true;
    return tables;
  }

  /// As [#change], where nothing hinders that, such as a read-only mount: the change itself tells.
  Tables readToChange(boolean wait) throws IOException {
    if (place.refusal() == null && held == null && !seen) {
      try {
        return change(wait);
      } catch (IOException | VarveException _) {
        // As above.
      }
    }
    return read();
  }

  /// Writes down what was changed.
  void commit() throws IOException {
    if (tables.changes.none()) {
      return;
    }
    tables.deleteOrphans();
    boolean done = false;
    try {
      place.own().append(tables);
      readAt = System.nanoTime();
      done = true;
    } finally {
      if (!done) {
        forget();
      }
    }
  }

  /// What the transaction has changed goes to a program's own catalog too.
  void copyTo(CatalogMirror home) {
    if (site().virtual()) {
      home.bring(place.site().row().id(), tables);
    }
  }

  /// Another book of the transaction failed: what this one has in its file is open.
  void forget() {
    readAt = 0;
    if (place.file() != null) {
      place.file().forget();
    }
  }

  void undo() {
    tables.undo();
    seen = false;
  }

  /// The transaction is over.
  void end() {
    tables.keep();
    seen = false;
    PoolLocks.Held lock = held;
    held = null;
    if (lock != null) {
      Problems.guard(() -> {
        lock.close();
        return true;
      });
    }
  }
}
