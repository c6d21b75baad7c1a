// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.restic;

import io.varve.engine.BusyException;
import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import io.varve.engine.VarveException;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;

/// restic's non-exclusive lock, which keeps a prune away. A thread refreshes it. Thread-safe.
public final class SharedLock implements AutoCloseable {
  private static final Duration REFRESH = Duration.ofMinutes(5);
  private static final Duration TICK = Duration.ofSeconds(30);

  private static final Duration STALE = Duration.ofMinutes(30);

  /// `restic unlock` removes a lock after 30 minutes; the rest allows for clock skew.
  private static final Duration VALID = Duration.ofMinutes(22);

  private final ResticRepository repository;
  private final InstantSource clock;
  private final String host;
  private final Consumer<String> warnings;
  private final CountDownLatch released = new CountDownLatch(1);
  private final String holder = LockOwners.register();
  private Id file;
  private Instant written;
  private @Nullable String lost;

  private SharedLock(
      ResticRepository repository, InstantSource clock, String host, Consumer<String> warnings) {
    this.repository = repository;
    this.clock = clock;
    this.host = host;
    this.warnings = warnings;
    this.written = clock.instant();
    try {
      this.file = write(written);
    } catch (RuntimeException e) {
      // The file may have arrived.
      LockOwners.unregister(holder);
      throw e;
    }
  }

  /// Also removes the locks of this host's ended processes.
  ///
  /// @param host the kernel's host name, by which restic recognizes the lock of a dead process
  /// @throws BusyException if restic has an exclusive lock
  public static SharedLock acquire(
      ResticRepository repository, InstantSource clock, String host, Consumer<String> warnings) {
    requireNoExclusiveLock(repository, null);
    SharedLock lock = new SharedLock(repository, clock, host, warnings);
    try {
      // Two processes may have found no lock at the same time.
      requireNoExclusiveLock(repository, lock.file).forEach(lock::removeIfAbandoned);
    } catch (RuntimeException e) {
      lock.close();
      throw e;
    }
    Thread.ofPlatform().name("repository lock").daemon().start(lock::keepFresh);
    return lock;
  }

  /// True if any process has a lock, which makes a prune fail.
  public static boolean isLocked(ResticRepository repository) {
    return repository.list(ResticRepository.LOCKS).values().stream().anyMatch(size -> size > 0);
  }

  /// True if no other lock is younger than the age at which `restic unlock` removes one.
  synchronized boolean isOnlyLock() {
    Instant oldest = clock.instant().minus(STALE);
    return requireNoExclusiveLock(repository, file).values().stream()
        .allMatch(
            lock -> repository.parse("a lock", () -> Json.time(lock, "time")).isBefore(oldest));
  }

  /// Removes the exclusive locks of a restic process that is known to have ended.
  public static void removeExclusive(ResticRepository repository, String host, long pid) {
    repository
        .list(ResticRepository.LOCKS)
        .forEach((id, size) -> {
          byte[] json = size == 0 ? null : repository.read(ResticRepository.LOCKS, id, size);
          JsonNode lock =
              json == null
                  ? Json.object()
                  : repository.parse("a lock", () -> Json.MAPPER.readTree(json));
          if (lock.path("exclusive").asBoolean(false)
              && lock.path("pid").asLong(0) == pid
              && host.equals(lock.path("hostname").stringValue(null))) {
            repository.delete(ResticRepository.LOCKS, id);
          }
        });
  }

  private void removeIfAbandoned(Id id, JsonNode lock) {
    try {
      if (LockOwners.isAbandoned(lock, host, clock.instant())) {
        remove(id);
      }
    } catch (IllegalArgumentException e) {
      warnings.accept("the lock %s is not valid: %s".formatted(id.abbreviated(), e.getMessage()));
    }
  }

  /// Returns the other shared locks.
  private static Map<Id, JsonNode> requireNoExclusiveLock(
      ResticRepository repository, @Nullable Id own) {
    Map<Id, JsonNode> shared = new HashMap<>();
    // A lock that disappears was refreshed under another name, or released.
    Set<Id> seen = new HashSet<>();
    for (boolean again = true; again; ) {
      again = false;
      for (Map.Entry<Id, Long> each : repository.list(ResticRepository.LOCKS).entrySet()) {
        // restic also ignores the empty file of an interrupted upload.
        if (each.getValue() > 0 && !each.getKey().equals(own) && seen.add(each.getKey())) {
          JsonNode lock = requireShared(repository, each.getKey(), each.getValue());
          if (lock == null) {
            again = true;
          } else {
            shared.put(each.getKey(), lock);
          }
        }
      }
    }
    return shared;
  }

  /// Null if the lock no longer exists.
  private static @Nullable JsonNode requireShared(ResticRepository repository, Id id, long size) {
    JsonNode lock;
    try {
      byte[] json = repository.read(ResticRepository.LOCKS, id, size);
      if (json == null) {
        return null;
      }
      lock = repository.parse("a lock", () -> Json.MAPPER.readTree(json));
    } catch (DamagedException e) {
      throw new BusyException(
          ProblemCode.BUSY,
          e.reason(),
          "If nothing is using the repository, run: restic unlock --remove-all",
          e);
    }
    if (lock.path("exclusive").asBoolean(true)) {
      throw new BusyException(
          ProblemCode.BUSY,
          "%s is locked exclusively by process %s on %s since %s"
              .formatted(
                  repository.location(),
                  lock.path("pid").asString("?"),
                  lock.path("hostname").asString("?"),
                  lock.path("time").asString("?"))
              .replaceAll("\\p{Cntrl}", "?"),
          "Wait for that restic command. If it has ended, run: restic unlock");
    }
    return lock;
  }

  private Id write(Instant time) {
    return repository.write(
        ResticRepository.LOCKS,
        Json.bytes(
            LockOwners.describe(host, holder)
                .put("time", time.toString())
                .put("exclusive", false)));
  }

  private void keepFresh() {
    try {
      while (!released.await(TICK.toSeconds(), TimeUnit.SECONDS)) {
        try {
          refreshIfDue();
        } catch (VarveException e) {
          warnings.accept("the repository's lock was not refreshed: " + e.reason());
        }
      }
    } catch (InterruptedException | CancellationException _) {
      // The lock expires, which confirm() reports.
      Thread.currentThread().interrupt();
    }
  }

  synchronized void refreshIfDue() {
    Instant now = clock.instant();
    if (released.getCount() == 0 || lost != null || now.isBefore(written.plus(REFRESH))) {
      return;
    }
    Id previous = file;
    Id next = write(now);
    // The old lock must have lasted until the new one existed.
    try {
      confirm();
    } catch (VarveException e) {
      remove(next);
      throw e;
    }
    file = next;
    written = now;
    remove(previous);
  }

  /// Fails unless the lock has been held without interruption. Call it before writing a file that
  /// refers to others.
  public synchronized void confirm() {
    if (lost == null && !repository.list(ResticRepository.LOCKS).containsKey(file)) {
      repository.requireAbsent(Stream.of(ResticRepository.LOCKS + "/" + file));
      lost = "was removed";
    }
    if (lost == null && clock.instant().isAfter(written.plus(VALID))) {
      lost = "was not refreshed in time";
    }
    if (lost != null) {
      throw new BusyException(
          ProblemCode.LOCK_LOST,
          "the lock on %s %s, so a prune may have deleted data"
              .formatted(repository.location(), lost),
          "Repeat the command.");
    }
  }

  private void remove(Id lock) {
    // A cancelled thread could make no request.
    boolean interrupted = Thread.interrupted();
    try {
      repository.delete(ResticRepository.LOCKS, lock);
    } catch (VarveException e) {
      warnings.accept("a lock stays in the repository until the next backup: " + e.reason());
    } finally {
      if (interrupted) {
        Thread.currentThread().interrupt();
      }
    }
  }

  @Override
  public synchronized void close() {
    if (released.getCount() > 0) {
      released.countDown();
      LockOwners.unregister(holder);
      remove(file);
    }
  }
}
