// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.open;

import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.store.pool.ChainIndexes;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.JobWaitException;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.image.chain.Chain;
import java.io.IOException;
import java.nio.channels.ClosedChannelException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Tracks the chains that this engine has open, and keeps them readable while a merge commits:
///
/// 1. Each chain opens the affected files that it reads.
/// 2. The merge renames and deletes the files.
/// 3. The chains switch to the merged file and close the others, which frees their space.
///
/// Chains in other processes cannot take part. A long chain opens its files lazily, so a process
/// that has one locks a byte of the pool's lock file, which makes other processes' commits wait.
///
/// Thread-safe. Chains are added under the family's shared lock and layers are replaced under its
/// exclusive lock, so no chain opens during a commit. A chain may close at any time.
public final class OpenSessions {
  private final Context context;
  private final Map<Key, Entry> open = new HashMap<>();

  private record Key(UUID pool, UUID family) {}

  private static final class Entry {
    final List<Reader> readers = new ArrayList<>();
    PoolLocks.@Nullable Held lock;
  }

  /// The handle of an open chain.
  interface Registration {
    /// Unregisters the chain.
    void end() throws IOException;

    /// Allows the chain to switch to merged files. Its user must not depend on individual layers or
    /// on the depth.
    default void follow() {}

    /// Reports a new top layer. The caller holds the family's lock.
    default void grown(UUID layer) throws IOException {}
  }

  private final class Reader implements Registration {
    final PoolDirectory poolDir;
    final Chain chain;
    volatile UUID top;

    /// True if the chain opens its files on demand.
    volatile boolean lazy;

    Key key;
    volatile boolean follows;

    Reader(PoolDirectory poolDir, Chain chain, LayerRow top) {
      this.poolDir = poolDir;
      this.chain = chain;
      this.top = top.id();
      this.lazy = chain.depth() > ChainIndexes.LEAST_DEPTH;
      this.key = new Key(poolDir.row().id(), top.family());
    }

    @Override
    public void end() throws IOException {
      leave(this);
    }

    @Override
    public void follow() {
      follows = true;
    }

    @Override
    public void grown(UUID layer) throws IOException {
      top = layer;
      lazy = chain.depth() > ChainIndexes.LEAST_DEPTH;
      share(poolDir, key);
    }
  }

  public OpenSessions(Context context) {
    this.context = context;
  }

  /// @param top the chain's top layer
  Registration add(PoolDirectory poolDir, LayerRow top, Chain chain) throws IOException {
    if (!poolDir.virtual()) {
      return () -> {};
    }
    Reader reader = new Reader(poolDir, chain, top);
    enter(reader);
    return reader;
  }

  private synchronized void enter(Reader reader) throws IOException {
    open.computeIfAbsent(reader.key, _ -> new Entry()).readers.add(reader);
    share(reader.poolDir, reader.key);
  }

  private synchronized void leave(Reader reader) throws IOException {
    Entry entry = open.get(reader.key);
    if (entry != null) {
      entry.readers.remove(reader);
      if (entry.readers.isEmpty()) {
        open.remove(reader.key);
      }
      if (entry.readers.stream().noneMatch(each -> each.lazy)) {
        release(entry);
      }
    }
  }

  /// If a long chain is open, takes the shared lock that delays other processes' merges.
  private synchronized void share(PoolDirectory poolDir, Key key) throws IOException {
    Entry entry = open.get(key);
    if (entry != null && entry.lock == null && entry.readers.stream().anyMatch(each -> each.lazy)) {
      entry.lock = context.locks().trySessions(poolDir, key.family, false);
    }
  }

  private synchronized void unshare(Key key) throws IOException {
    Entry entry = open.get(key);
    if (entry != null) {
      release(entry);
    }
  }

  private static void release(Entry entry) throws IOException {
    PoolLocks.Held lock = entry.lock;
    entry.lock = null;
    if (lock != null) {
      lock.close();
    }
  }

  private synchronized List<Reader> readers(Key key) {
    Entry entry = open.get(key);
    return entry == null ? List.of() : List.copyOf(entry.readers);
  }

  /// Runs the commit of a merge, under the family's exclusive lock.
  ///
  /// @param rows the merged layers, top first
  /// @param step returns true if it committed. If it throws, the chains keep their open files,
  ///   which is correct whether or not it committed
  /// @throws JobWaitException if another process has a long chain of the family open
  public boolean replacing(
      PoolDirectory poolDir, List<LayerRow> rows, OperationRunner.InFamily<Boolean> step)
      throws IOException {
    Key key = new Key(poolDir.row().id(), rows.getFirst().family());
    List<Path> files = rows.stream().map(poolDir::file).toList();
    return exclusively(
        poolDir,
        key,
        () -> {
          List<Reader> readers = readers(key);
          keepOpen(readers, files);
          boolean done = step.run();
          if (!done) {
            readers.forEach(reader -> reader.chain.letClose(files));
          }
          readers.stream()
              .filter(reader -> done && reader.follows)
              .forEach(reader -> switchFiles(reader.chain, files));
          return done;
        });
  }

  /// True if a chain of this engine has one of these layers on top.
  public boolean isOpen(PoolDirectory poolDir, UUID family, Set<UUID> layers) {
    return readers(new Key(poolDir.row().id(), family)).stream()
        .anyMatch(reader -> layers.contains(reader.top));
  }

  /// True if all chains of this engine can switch to a copy of this layer in [#replacing]. A reader
  /// of the layer's own snapshot cannot, because its lock is on the original.
  ///
  /// @param branch the layer and its descendants
  public boolean canReopen(PoolDirectory poolDir, LayerRow layer, Set<UUID> branch) {
    return readers(new Key(poolDir.row().id(), layer.family())).stream()
        .filter(reader -> branch.contains(reader.top))
        .allMatch(reader -> reader.follows && !reader.top.equals(layer.id()));
  }

  private static void keepOpen(List<Reader> readers, List<Path> files) throws IOException {
    try {
      for (Reader reader : readers) {
        unlessClosed(() -> reader.chain.keepOpen(files));
      }
    } catch (IOException | RuntimeException e) {
      readers.forEach(reader -> reader.chain.letClose(files));
      throw e;
    }
  }

  /// @param files the merged files, the surviving one first
  private static void switchFiles(Chain chain, List<Path> files) {
    switchFiles(() -> chain.layersReplaced(files.subList(1, files.size()), files.getFirst()));
  }

  private static void switchFiles(Call call) {
    try {
      call.run();
    } catch (IllegalArgumentException _) {
      // The chain is on another branch and does not contain these layers.
    } catch (IOException _) {
      // The chain is closed, or keeps reading its old files. Neither affects the commit.
    }
  }

  /// Runs the step that detaches a branch, under the family's exclusive lock. Chains on the branch
  /// open all their files first, and afterwards close those of the old family.
  ///
  /// @param root the branch's lowest layer, whose ID becomes the new family's ID
  /// @throws JobWaitException if another process has a long chain of the family open
  public boolean cutting(
      PoolDirectory poolDir,
      UUID family,
      UUID root,
      Set<UUID> branch,
      OperationRunner.InFamily<Boolean> step)
      throws IOException {
    Key key = new Key(poolDir.row().id(), family);
    return exclusively(
        poolDir,
        key,
        () -> {
          List<Reader> cut =
              readers(key).stream().filter(reader -> branch.contains(reader.top)).toList();
          for (Reader reader : cut) {
            unlessClosed(() -> openAll(reader.chain));
          }
          boolean done = step.run();
          if (done) {
            move(cut, new Key(key.pool, root));
            Path lowest = poolDir.file(PoolDirectory.fileName(root));
            cut.stream()
                .filter(reader -> reader.follows)
                .forEach(reader -> switchFiles(() -> reader.chain.standsAlone(lowest)));
          }
          return done;
        });
  }

  private static void openAll(Chain chain) throws IOException {
    try {
      chain.layers();
    } catch (IOException _) {
      // Opening a file that a job has filled reports the change once. The retry succeeds.
      chain.layers();
    }
  }

  private synchronized void move(List<Reader> readers, Key to) throws IOException {
    for (Reader reader : readers) {
      Entry entry = open.get(reader.key);
      if (entry != null && entry.readers.contains(reader)) {
        leave(reader);
        reader.key = to;
        enter(reader);
      }
    }
  }

  private interface Call {
    void run() throws IOException;
  }

  private static void unlessClosed(Call call) throws IOException {
    try {
      call.run();
    } catch (ClosedChannelException _) {
      // A session is closed without waiting for merges.
    }
  }

  private boolean exclusively(
      PoolDirectory poolDir, Key key, OperationRunner.InFamily<Boolean> step) throws IOException {
    unshare(key);
    try (PoolLocks.Held exclusive = context.locks().trySessions(poolDir, key.family, true)) {
      if (exclusive == null) {
        throw JobWaitException.forReaders(
            "another program has the disk, or one that shares layers with it, open");
      }
      return step.run();
    } finally {
      share(poolDir, key);
    }
  }
}
