// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import io.varve.engine.BusyException;
import io.varve.engine.EngineConfig;
import io.varve.engine.ProblemCode;
import io.varve.ffi.Fd;
import io.varve.ffi.FileLocks;
import io.varve.ffi.OpenFlag;
import io.varve.ffi.SystemCallException;
import io.varve.ffi.internal.SharedFile;
import io.varve.image.storage.internal.FileSystemKind;
import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Objects;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The locks that serialize operations, between threads, processes and hosts.
///
/// Each pool has one lock file: `varve-pool.lock` in a virtual pool, or a file in the home for
/// external storage. Byte 0 represents the pool; a rescan locks it exclusively and every operation
/// shares it. Each family (the disks that share layers) has a byte derived from its id, which an
/// operation locks exclusively and the opening of a session shares. Each job has a byte that its
/// runner locks.
///
/// They are open-file-description locks, released when their holder dies or a shared file system
/// evicts its host. A new holder first fences off the earlier ones ([Fence]), and may then recover
/// any intent in the journal.
public final class PoolLocks {
  private static final Duration STEP = Duration.ofMillis(20);
  public static final String LOCK_FILE = "varve-pool.lock";

  /// Follows all bytes that earlier releases lock.
  private static final long MIGRATION = (1L << 62) + 2;

  private static final Taking MIGRATING = locks -> locks.tryExclusive(MIGRATION, 1);
  private static final Duration MIGRATION_WAIT = Duration.ofSeconds(10);

  private final EngineConfig config;

  public PoolLocks(EngineConfig config) {
    this.config = config;
  }

  /// A lock that is held until it is closed.
  public static final class Held implements AutoCloseable {
    private final @Nullable Fd fd;
    private final @Nullable Fence fence;

    private Held(@Nullable Fd fd, @Nullable Fence fence) {
      this.fd = fd;
      this.fence = fence;
    }

    /// Returns the fence of a pool, family, job or log lock.
    public Fence fence() {
      return Objects.requireNonNull(fence, "this lock permits no changes");
    }

    @Override
    public void close() throws IOException {
      if (fence != null) {
        fence.close();
      }
      if (fd != null) {
        fd.close();
      }
    }
  }

  /// A placeholder that locks nothing.
  public static Held nothing() {
    return new Held(null, null);
  }

  /// Locks a family exclusively, for an operation.
  public Held exclusive(PoolDirectory poolDir, UUID family) throws IOException {
    return waitFor(poolDir, family, true);
  }

  /// Locks a family shared, for opening a session.
  public Held shared(PoolDirectory poolDir, UUID family) throws IOException {
    return waitFor(poolDir, family, false);
  }

  /// Locks the whole pool exclusively.
  public Held wholePool(PoolDirectory poolDir) throws IOException {
    return waitFor(poolDir, null, true);
  }

  /// Locks the whole pool for an inspection. On a read-only mount no lock can be taken, and none is
  /// needed.
  public Held wholePoolToLook(PoolDirectory poolDir) throws IOException {
    boolean readOnly = poolDir.virtual() && FileSystemKind.readOnly(poolDir.root());
    return readOnly ? nothing() : wholePool(poolDir);
  }

  /// Like [#exclusive], but returns null instead of waiting.
  public @Nullable Held tryExclusive(PoolDirectory poolDir, UUID family) throws IOException {
    return attempt(poolDir, family, true);
  }

  /// Returns true if the family is locked. Takes no lock, so it blocks no other caller.
  public boolean isTaken(PoolDirectory poolDir, UUID family) throws IOException {
    Path file = lockFile(poolDir);
    if (!Files.exists(file)) {
      return false;
    }
    try (Fd fd = open(file, false)) {
      FileLocks locks = new FileLocks(fd);
      return locks.heldElsewhere(position(family), 1);
    }
  }

  /// Locks a job, or returns null if another runner has it. It conflicts with no other lock, so a
  /// job blocks no operation.
  public @Nullable Held tryJob(PoolDirectory poolDir, UUID job) throws IOException {
    return tryJob(lockFile(poolDir), poolDir, job);
  }

  /// Like [#tryJob], in a directory where another host may be creating a pool with another ID.
  public @Nullable Held tryCreation(PoolDirectory poolDir, UUID job) throws IOException {
    return tryJob(uncheckedLockFile(poolDir), poolDir, job);
  }

  private @Nullable Held tryJob(Path file, PoolDirectory poolDir, UUID job) throws IOException {
    Held held = take(file, true, locks -> locks.tryExclusive(position(job), 1));
    return fenced(poolDir, LockScope.job(job), held);
  }

  /// An action on files that no particular lock protects.
  @FunctionalInterface
  public interface FencedAction {
    void run(Fence fence) throws IOException;
  }

  /// Runs an action whose changes are harmless whenever they happen, such as deleting files that
  /// can never be needed again. It uses a lock that this thread holds in the pool, or a private
  /// one.
  public void withAnyFence(PoolDirectory poolDir, FencedAction action) throws IOException {
    Fence fence = Fence.innermost(poolDir);
    if (fence != null) {
      action.run(fence);
      return;
    }

    try (Held held = Objects.requireNonNull(tryJob(poolDir, Ids.next(config)))) {
      action.run(held.fence());
    }
  }

  /// Removes the work folders of jobs that no longer run, and restores the reserve folder.
  public void tidyWorkFolders(PoolDirectory poolDir) throws IOException {
    for (UUID job : WorkFolder.jobs(poolDir)) {
      Held held = tryJob(poolDir, job);
      if (held != null) {
        held.close();
      }
    }
    WorkFolder.prepare(poolDir.root());
  }

  /// Returns the fence of the metadata log's lock, which the caller has just taken. See
  /// [Fence#enter].
  public Fence fenceLog(PoolDirectory poolDir, Fence.Lock lock) throws IOException {
    return Fence.enter(poolDir, LockScope.LOG, lock, config);
  }

  /// Adds a fence to a lock that was just taken. Releases the lock if that fails.
  private @Nullable Held fenced(PoolDirectory poolDir, LockScope scope, @Nullable Held held)
      throws IOException {
    if (held == null) {
      return null;
    }
    Fd fd = Objects.requireNonNull(held.fd);
    try {
      return new Held(fd, Fence.enter(poolDir, scope, () -> Fence.stillLocks(fd), config));
    } catch (IOException | RuntimeException e) {
      try (held) {
        throw e;
      }
    }
  }

  /// Marks an id, such as a snapshot's, as in use by a running command; [#isTaken] finds the mark.
  public Held reading(PoolDirectory poolDir, UUID id) throws IOException {
    Held held = lock(lockFile(poolDir), false, locks -> locks.tryShared(position(id), 1));
    return held == null ? nothing() : held;
  }

  /// Keeps retention from deleting any snapshot of a disk. Waits for a delete that has begun.
  public Held readingHistory(PoolDirectory poolDir, UUID disk) throws IOException {
    Path file = lockFile(poolDir);
    if (!Files.exists(file) && !Files.isWritable(file.getParent())) {
      return nothing();
    }
    for (long left = Math.max(1, config.lockWait().dividedBy(STEP)); left > 0; left--) {
      Held held = take(file, false, locks -> locks.tryShared(historyPosition(disk), 1));
      if (held != null) {
        return held;
      }
      Waits.pause(config, STEP);
    }
    throw new BusyException(ProblemCode.BUSY, "retention is deleting snapshots of the disk", "");
  }

  /// Excludes [#readingHistory], or returns null if a reader has it.
  public @Nullable Held tryExpiring(PoolDirectory poolDir, UUID disk) throws IOException {
    return lock(lockFile(poolDir), true, locks -> locks.tryExclusive(historyPosition(disk), 1));
  }

  /// A disk may have the id of its family.
  private static long historyPosition(UUID disk) {
    return position(new UUID(disk.getMostSignificantBits() + 1, disk.getLeastSignificantBits()));
  }

  /// Shared: announces that this engine has long chains of a family open. Exclusive: proves that no
  /// other engine has. Returns null on a conflict.
  public @Nullable Held trySessions(PoolDirectory poolDir, UUID family, boolean exclusive)
      throws IOException {
    long position =
        position(new UUID(~family.getMostSignificantBits(), family.getLeastSignificantBits()));
    Path file = lockFile(poolDir);
    if (!exclusive && !Files.exists(file) && !Files.isWritable(file.getParent())) {
      return nothing();
    }
    return take(file, exclusive, locks -> lock(locks, position, exclusive));
  }

  /// The right to migrate the pool. It excludes only another migration.
  public Held poolMigration(PoolDirectory poolDir) throws IOException {
    return migration(
        () -> fenced(poolDir, LockScope.MIGRATION, take(lockFile(poolDir), true, MIGRATING)));
  }

  /// The right to migrate this home's files about a pool, which may be read-only.
  public Held homeMigration(PoolDirectory poolDir) throws IOException {
    return migration(() -> take(homeLockFile(poolDir), true, MIGRATING));
  }

  private interface Attempt {
    @Nullable Held run() throws IOException;
  }

  private Held migration(Attempt attempt) throws IOException {
    for (long left = MIGRATION_WAIT.dividedBy(STEP); left > 0; left--) {
      Held held = attempt.run();
      if (held != null) {
        return held;
      }
      Waits.pause(config, STEP);
    }
    throw new BusyException(
        ProblemCode.BUSY,
        "another process is migrating it",
        "Wait until it has finished, then try again.");
  }

  /// Acquires every lock that any release uses in the lock file. Returns null immediately if one is
  /// held.
  public @Nullable Held tryEverything(PoolDirectory poolDir) throws IOException {
    long gap = Fence.CONFIRMATION_BYTE;
    Taking taking =
        locks -> locks.tryExclusive(0, gap) && locks.tryExclusive(gap + 1, MIGRATION - gap - 1);
    return fenced(poolDir, LockScope.POOL, take(lockFile(poolDir), true, taking));
  }

  private Held waitFor(PoolDirectory poolDir, @Nullable UUID family, boolean exclusive)
      throws IOException {
    long attempts = Math.max(1, config.lockWait().dividedBy(STEP));
    for (long i = 0; i < attempts; i++) {
      Held held = attempt(poolDir, family, exclusive);
      if (held != null) {
        return held;
      }
      Waits.pause(config, STEP);
    }
    throw new BusyException(
        ProblemCode.BUSY,
        family == null
            ? "another Varve process is using pool '" + poolDir.row().name() + "'"
            : "another Varve process is using this disk, or one that shares layers with it",
        "Wait until it has finished, then try again.");
  }

  private @Nullable Held attempt(PoolDirectory poolDir, @Nullable UUID family, boolean exclusive)
      throws IOException {
    Path file = lockFile(poolDir);
    if (!exclusive && !Files.exists(file) && !Files.isWritable(file.getParent())) {
      // A read-only pool that was never locked has no writer to exclude.
      return nothing();
    }
    if (family == null) {
      return fenced(poolDir, LockScope.POOL, take(file, true, locks -> locks.tryExclusive(0, 1)));
    }
    Held held =
        take(
            file,
            exclusive,
            locks -> locks.tryShared(0, 1) && lock(locks, position(family), exclusive));
    return fenced(poolDir, LockScope.family(family, exclusive), held);
  }

  private static boolean lock(FileLocks locks, long position, boolean exclusive)
      throws IOException {
    return exclusive ? locks.tryExclusive(position, 1) : locks.tryShared(position, 1);
  }

  /// Tries to take locks. Returns false on a conflict.
  private interface Taking {
    boolean take(FileLocks locks) throws IOException;
  }

  /// Like [#lock], and invalidates cached rows, which the previous holder may have changed.
  private static @Nullable Held take(Path file, boolean exclusive, Taking taking)
      throws IOException {
    Held held = lock(file, exclusive, taking);
    if (held != null) {
      EngineCall.gotLock();
    }
    return held;
  }

  /// Returns null, holding nothing, on a conflict.
  private static @Nullable Held lock(Path file, boolean exclusive, Taking taking)
      throws IOException {
    Fd fd = open(file, exclusive);
    boolean taken = false;
    try {
      taken = taking.take(new FileLocks(fd));
      if (!taken) {
        return null;
      }
      return new Held(fd, null);
    } catch (SystemCallException e) {
      throw new IOException(file + ": the lock file cannot be locked: " + e.reason(), e);
    } finally {
      if (!taken) {
        fd.close();
      }
    }
  }

  private static Fd open(Path file, boolean exclusive) throws IOException {
    try {
      return exclusive ? SharedFile.open(file, 0666, OpenFlag.WRITE) : SharedFile.open(file, 0666);
    } catch (SystemCallException e) {
      throw switch (e.errno()) {
        case EACCES, EROFS, EPERM -> new AccessDeniedException(file.toString(), null, e.reason());
        default -> new IOException(file + ": the lock file cannot be opened: " + e.reason(), e);
      };
    }
  }

  /// Creates a pool's lock file and its `work` folder, for all users who may write to the pool.
  public static void prepare(Path folder) throws IOException {
    Path file = folder.resolve(LOCK_FILE);
    open(file, false).close();
    Ownership.share(folder, file);
    WorkFolder.prepare(folder);
  }

  /// Creates the work folders in a pool of an earlier release.
  public static void prepareWork(Path folder) throws IOException {
    WorkFolder.prepare(folder);
  }

  /// The lock file of a pool. Every change needs a lock, so this keeps changes away from an empty
  /// mount point and from another drive.
  public Path lockFile(PoolDirectory poolDir) throws IOException {
    if (poolDir.isAbsent()) {
      poolDir.requirePresent();
    }
    return uncheckedLockFile(poolDir);
  }

  private Path uncheckedLockFile(PoolDirectory poolDir) throws IOException {
    return poolDir.virtual() ? poolDir.root().resolve(LOCK_FILE) : homeLockFile(poolDir);
  }

  private Path homeLockFile(PoolDirectory poolDir) throws IOException {
    Path folder = config.home().resolve("locks");
    Files.createDirectories(folder);
    return folder.resolve(poolDir.row().id() + ".lock");
  }

  /// A byte other than the pool's. Two families that map to one byte merely wait for each other.
  private static long position(UUID family) {
    long mixed = family.getMostSignificantBits() ^ family.getLeastSignificantBits();
    return 1 + (mixed & (Long.MAX_VALUE >>> 1));
  }
}
