// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.backup.restic.Id;
import io.varve.backup.restic.LockOwners;
import io.varve.backup.restic.ResticRepository;
import io.varve.engine.CancelledException;
import io.varve.engine.VarveException;
import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/// The [BackupHolds] of one open repository's readers, until it is closed. A thread replaces their
/// files, which shows other hosts that they are alive. A failure is only a warning: the repository
/// may be the last copy of a VM. Thread-safe.
///
/// It needs no lock. A backup that still exists after its hold was written has kept its data
/// through any prune that began earlier.
final class ReadHolds implements AutoCloseable {
  /// Measured by a monotonic clock.
  static final Duration REFRESH = Duration.ofHours(4);

  private final BackupHolds holds;
  private final Repository.Environment environment;
  private final Runnable beforeWrite;
  private final CountDownLatch closed = new CountDownLatch(1);
  private final Set<Backup> requested = new HashSet<>();
  private final Map<Backup, Id> files = new HashMap<>();
  private @Nullable String holder;

  ReadHolds(BackupHolds holds, Repository.Environment environment, Runnable beforeWrite) {
    this.holds = holds;
    this.environment = environment;
    this.beforeWrite = beforeWrite;
  }

  /// Tries each backup once.
  synchronized void add(Collection<Backup> backups) {
    List<Backup> added = backups.stream().filter(requested::add).toList();
    if (added.isEmpty() || closed.getCount() == 0) {
      return;
    }
    try {
      beforeWrite.run();
      added.forEach(backup -> files.put(backup, write(backup)));
      Set<Id> listed = holds.repository().list(ResticRepository.SNAPSHOTS).keySet();
      for (Backup backup : added) {
        if (!listed.contains(Id.parse(backup.id())) && !isHeldByAnother(backup)) {
          // restic fails on a snapshot whose tree is gone.
          remove(files.remove(backup));
          warn(
              "the backup %s was just deleted, and its data may be gone".formatted(backup.label()));
        }
      }
      holds.active(environment);
    } catch (CancelledException e) {
      throw e;
    } catch (VarveException e) {
      warn(
          "reading without a hold, so the backup may expire and be pruned meanwhile: "
              + e.reason());
    }
  }

  synchronized boolean has(Backup backup) {
    return files.containsKey(backup);
  }

  private boolean isHeldByAnother(Backup backup) {
    return holds.list().stream()
        .anyMatch(hold -> hold.backup().id().equals(backup.id()) && !hold.restore().equals(holder));
  }

  private Id write(Backup backup) {
    String own = holder;
    if (own == null) {
      own = LockOwners.register();
      holder = own;
      Thread.ofPlatform().name("backup holds").daemon().start(this::keepFresh);
    }
    return holds.addForReader(backup, own, environment.host());
  }

  private void keepFresh() {
    try {
      while (!closed.await(REFRESH.toSeconds(), TimeUnit.SECONDS)) {
        refresh();
      }
    } catch (InterruptedException | CancellationException _) {
      // The holds last for more than a day without a refresh.
      Thread.currentThread().interrupt();
    }
  }

  synchronized void refresh() {
    try {
      for (Backup backup : List.copyOf(files.keySet())) {
        remove(files.put(backup, write(backup)));
      }
    } catch (VarveException e) {
      warn("the hold of a backup was not refreshed: " + e.reason());
    }
  }

  private void remove(@Nullable Id file) {
    // A cancelled thread could make no request.
    boolean interrupted = Thread.interrupted();
    try {
      if (file != null) {
        holds.repository().delete(ResticRepository.SNAPSHOTS, file);
      }
    } catch (VarveException e) {
      warn("a hold stays in the repository until a backup or a prune removes it: " + e.reason());
    } finally {
      if (interrupted) {
        Thread.currentThread().interrupt();
      }
    }
  }

  private void warn(String text) {
    environment.warnings().accept(text);
  }

  @Override
  public synchronized void close() {
    closed.countDown();
    try {
      files.values().forEach(this::remove);
    } finally {
      files.clear();
      if (holder != null) {
        LockOwners.unregister(holder);
      }
    }
  }
}
