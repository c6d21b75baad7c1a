// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.goal;

import io.varve.engine.BusyException;
import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import io.varve.engine.file.RecordFolder;
import io.varve.ffi.Fd;
import io.varve.ffi.FileLocks;
import io.varve.ffi.OpenFlag;
import io.varve.ops.json.ApiJson;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.locks.LockSupport;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/// The home's [Goal]s, one in each file. That of a VM also has the old host's settings, which the
/// VM's first transfer from this host replaces in the source. 0.3.0 stored only those.
///
/// Restores write under a shared lock. Deleting goals takes it exclusively, and briefly.
public final class Goals {
  private static final String GOAL = "goal";
  private static final Duration PATIENCE = Duration.ofSeconds(30);

  private final RecordFolder folder;
  private final Path lock;

  public Goals(Path home) {
    this.folder = new RecordFolder(home.resolve("host-restore"), ".json");
    this.lock = home.resolve("locks/host-restore.lock");
  }

  /// The name of a goal's file.
  ///
  /// @param key identifies its subject in the source
  public static String name(String source, String key) {
    return RecordFolder.hashed(source + "#" + key);
  }

  /// By the names of their files.
  public Map<String, Goal> all() throws IOException {
    Map<String, Goal> all = new TreeMap<>();
    for (String name : folder.names()) {
      JsonNode json = read(name).map(each -> each.get(GOAL)).orElse(null);
      try {
        if (json != null) {
          all.put(name, ApiJson.mapper().treeToValue(json, Goal.class));
        }
      } catch (JacksonException e) {
        throw damaged(name, e);
      }
    }
    return all;
  }

  /// The text of the settings that are stored with a goal.
  public Optional<String> settings(String name) throws IOException {
    return read(name)
        .map(each -> each.without(GOAL))
        .filter(each -> !each.isEmpty())
        .map(ApiJson::compact);
  }

  private Optional<ObjectNode> read(String name) throws IOException {
    try {
      return Optional.of(ApiJson.read(Files.readString(folder.file(name)), ObjectNode.class));
    } catch (NoSuchFileException _) {
      return Optional.empty();
    } catch (JacksonException e) {
      throw damaged(name, e);
    }
  }

  public DamagedException damaged(String name, Exception cause) {
    return new DamagedException(
        ProblemCode.CATALOG,
        folder.file(name) + " is damaged",
        "Delete it, and repeat the restore.",
        cause);
  }

  /// Creates or replaces a goal.
  public void store(String name, Goal goal, @Nullable Record settings) throws IOException {
    write(
        name,
        settings == null
            ? ApiJson.mapper().createObjectNode()
            : (ObjectNode) ApiJson.tree(settings),
        goal);
  }

  /// Changes a goal if it exists, and keeps its settings.
  public void update(String name, UnaryOperator<Goal> change) throws IOException {
    ObjectNode json = read(name).filter(each -> each.has(GOAL)).orElse(null);
    if (json != null) {
      write(name, json, change.apply(ApiJson.mapper().treeToValue(json.get(GOAL), Goal.class)));
    }
  }

  private void write(String name, ObjectNode json, Goal goal) throws IOException {
    folder.write(name, ApiJson.compact(json.set(GOAL, ApiJson.tree(goal))));
  }

  public void delete(String name) throws IOException {
    folder.delete(name);
  }

  /// Marks a restore as running, until the result is closed.
  public Closeable share() throws IOException {
    long deadline = System.nanoTime() + PATIENCE.toNanos();
    Closeable held;
    while ((held = tryLock(false)) == null) {
      if (Thread.currentThread().isInterrupted() || System.nanoTime() - deadline > 0) {
        throw new BusyException(
            ProblemCode.BUSY, "another command has locked " + lock, "Repeat the command.");
      }
      LockSupport.parkNanos(Duration.ofMillis(20).toNanos());
    }
    return held;
  }

  /// Null if it is held. Only restores lock the second byte.
  @Nullable Closeable tryLock(boolean exclusive) throws IOException {
    Files.createDirectories(lock.resolveSibling(""));
    Fd file = Fd.open(lock, 0666, OpenFlag.WRITE, OpenFlag.CREATE);
    boolean held = false;
    try {
      held =
          exclusive ? new FileLocks(file).tryExclusive(0, 1) : new FileLocks(file).tryShared(0, 2);
      return held ? file : null;
    } finally {
      if (!held) {
        file.close();
      }
    }
  }

  /// True while a restore runs.
  public boolean isRestoring() throws IOException {
    if (Files.notExists(lock)) {
      return false;
    }
    try (Fd file = Fd.open(lock, 0)) {
      return new FileLocks(file).heldElsewhere(1, 1);
    }
  }
}
