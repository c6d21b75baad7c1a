// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import io.varve.engine.BusyException;
import io.varve.engine.EngineConfig;
import io.varve.engine.ProblemCode;
import io.varve.engine.StoreException;
import io.varve.engine.file.AtomicFile;
import io.varve.ffi.Fd;
import io.varve.ffi.FileLocks;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.ImageUse;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.Storage;
import io.varve.image.storage.internal.Directories;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.FileAttribute;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;

/// Keeps a process that has lost a lock from changing the pool (ADR 38).
///
/// A shared file system passes the locks of an unreachable host to other hosts. When that host
/// returns, its processes resume wherever they were. Three rules stop them:
///
/// 1. **Write only through a descriptor that holds a lock on that file** ([#openForWriting]). The
///    file system disables such a descriptor when it revokes the lock.
/// 2. **After taking an inner lock, confirm the outer ones** ([#confirmHeld]). Success proves that
///    all were held together, so a later loss disables the inner descriptor too.
/// 3. **Publish, replace and delete through a work folder**, which the lock's next holder removes
///    before it reads anything. Renames into and out of a removed folder fail.
///
/// Each held lock has one fence, which is registered with the thread that took the lock. After a
/// failed confirmation, every later one in the same engine call fails too, so no cleanup runs.
///
/// External storage is locked in the home, and its locks never pass to another host. Its fences
/// have no work folder and change files directly.
///
/// File operations are thread-safe. Only [#replace], [#move] and [#write] flush.
public final class Fence implements AutoCloseable {
  private static final FileAttribute<Set<PosixFilePermission>> PRIVATE =
      PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------"));

  /// See [#stillLocks]. Nothing may lock it exclusively.
  static final long CONFIRMATION_BYTE = 1L << 30;

  private static final ThreadLocal<List<Fence>> HELD =
      ThreadLocal.withInitial(CopyOnWriteArrayList::new);

  /// A lock that this process has taken.
  @FunctionalInterface
  public interface Lock {
    /// Sets a lock on the original descriptor. Returns false or throws if it was lost.
    boolean renew() throws IOException;
  }

  /// A [io.varve.engine.StepHook] that implements this can suspend an operation where no check
  /// protects it: after a confirmation, and before each use of a work folder.
  public interface Observer {
    void unchecked(String position);
  }

  /// An action that another thread may run.
  @FunctionalInterface
  public interface Action {
    void run() throws IOException;
  }

  private final PoolDirectory poolDir;
  private final LockScope scope;
  private final Lock lock;
  private final EngineConfig config;
  private final List<Fence> held = HELD.get();
  private final AtomicInteger entries = new AtomicInteger();
  private @Nullable WorkFolder work;

  private Fence(PoolDirectory poolDir, LockScope scope, Lock lock, EngineConfig config) {
    this.poolDir = poolDir;
    this.scope = scope;
    this.lock = lock;
    this.config = config;
  }

  /// Fences off the earlier holders of a lock that the caller has just taken, and confirms the
  /// outer locks. The caller closes the fence before it releases the lock.
  static Fence enter(PoolDirectory poolDir, LockScope scope, Lock lock, EngineConfig config)
      throws IOException {
    Fence fence = new Fence(poolDir, scope, lock, config);
    List<Path> stale = poolDir.virtual() ? WorkFolder.conflicting(poolDir, scope) : List.of();
    confirmHeld();
    if (!stale.isEmpty()) {
      // Only the holder knows that the listed folders are stale.
      fence.renew();
      WorkFolder.revoke(poolDir, scope, stale);
    }
    fence.held.add(fence);
    return fence;
  }

  /// Returns the fence of a family that this thread has locked exclusively, by itself or with its
  /// whole pool.
  ///
  /// @throws IllegalStateException if it has not
  public static Fence of(PoolDirectory poolDir, UUID family) {
    for (Fence fence : HELD.get().reversed()) {
      if (fence.isIn(poolDir) && fence.scope.covers(family)) {
        return fence;
      }
    }
    throw new IllegalStateException("family " + family + " is not locked");
  }

  /// Returns the fence of this thread's innermost exclusive lock in a pool.
  ///
  /// @throws IllegalStateException if it holds none
  public static Fence current(PoolDirectory poolDir) {
    Fence fence = innermost(poolDir);
    if (fence == null) {
      throw new IllegalStateException("pool " + poolDir.row().name() + " is not locked");
    }
    return fence;
  }

  static @Nullable Fence innermost(PoolDirectory poolDir) {
    for (Fence fence : HELD.get().reversed()) {
      if (fence.isIn(poolDir) && fence.scope.exclusive()) {
        return fence;
      }
    }
    return null;
  }

  public PoolDirectory poolDir() {
    return poolDir;
  }

  /// Returns true if this thread holds any lock in the pool.
  public static boolean isHeld(PoolDirectory poolDir) {
    return HELD.get().stream().anyMatch(fence -> fence.isIn(poolDir));
  }

  /// Returns true if this thread has locked the whole pool.
  public static boolean isPoolHeld(PoolDirectory poolDir) {
    return HELD.get().stream()
        .anyMatch(fence -> fence.isIn(poolDir) && fence.scope.equals(LockScope.POOL));
  }

  /// Returns true if [#of] would find a fence.
  public static boolean isHeld(PoolDirectory poolDir, UUID family) {
    return HELD.get().stream().anyMatch(fence -> fence.isIn(poolDir) && fence.scope.covers(family));
  }

  private boolean isIn(PoolDirectory other) {
    return poolDir.row().id().equals(other.row().id()) && poolDir.root().equals(other.root());
  }

  /// Makes an action run under this thread's locks in whichever thread runs it. The caller must
  /// wait for the action before it releases them.
  public static Action inheriting(Action action) {
    List<Fence> outer = List.copyOf(HELD.get());
    return () -> {
      List<Fence> own = HELD.get();
      HELD.set(new CopyOnWriteArrayList<>(outer));
      try {
        action.run();
      } finally {
        HELD.set(own);
      }
    };
  }

  /// Proves that a descriptor still has its locks. One that lost them can never lock again, except
  /// on NFS, where it can never read again. It takes a shared lock on a separate byte: CephFS
  /// truncates the end of a lock that is set twice to 32 bits, so repeating a family's lock would
  /// extend it over other families.
  public static boolean stillLocks(Fd fd) throws IOException {
    FileLocks locks = new FileLocks(fd);
    return locks.tryShared(CONFIRMATION_BYTE, 1) && !locks.revoked();
  }

  /// Rule 2: confirms every lock that this thread holds.
  ///
  /// @throws StoreException with [ProblemCode#LOCK_LOST] if one was lost during this engine call
  public static void confirmHeld() {
    confirm(HELD.get());
  }

  /// Rule 2 for a transaction on the catalog, which has the rows of external storage.
  static void confirmExternal() {
    renew(HELD.get().stream().filter(fence -> !fence.poolDir.virtual()).toList());
  }

  private static void confirm(List<Fence> fences) {
    renew(fences);
    if (!fences.isEmpty()) {
      fences.getLast().observe("confirmed");
    }
  }

  private static void renew(List<Fence> fences) {
    EngineCall.requireNoLostLock();
    for (Fence fence : fences) {
      fence.renew();
    }
  }

  private void renew() {
    try {
      if (!lock.renew()) {
        throw lost(null);
      }
    } catch (IOException e) {
      throw lost(e);
    }
  }

  private StoreException lost(@Nullable IOException cause) {
    String pool = poolDir.row().name();
    StoreException lost =
        new StoreException(
            ProblemCode.LOCK_LOST,
            "this process has lost its lock on pool '%s', so another host may have taken over"
                .formatted(pool),
            ("Check the connection to the storage, and remount it if necessary. The next operation"
                    + " on the disk completes this one or rolls it back, as does: varve doctor %s"
                    + " --fix.")
                .formatted(pool),
            cause);
    EngineCall.lostLock(lost);
    return lost;
  }

  private void observe(String position) {
    if (config.steps() instanceof Observer observer) {
      observer.unchecked(position);
    }
  }

  /// Rules 1 and 2: opens a file for writing, locks it, and confirms this thread's other locks.
  ///
  /// @param mode [LockMode#NONE] if another descriptor holds the image lock. This one then takes a
  ///   lock that excludes no other process
  public static FileStorage openForWriting(Path file, LockMode mode) throws IOException {
    FileStorage storage =
        mode == LockMode.NONE
            ? FileStorage.openWithMarkerLock(file)
            : FileStorage.open(file, FileAccess.READ_WRITE, mode);
    return confirmOpened(storage);
  }

  /// Rule 2 for a file that the image library has just opened and locked, and has not yet written.
  /// Closes the file if a lock was lost.
  public static <S extends Storage> S confirmOpened(S storage) {
    try {
      if (!storage.readOnly()) {
        confirmHeld();
      }
      return storage;
    } catch (RuntimeException e) {
      try {
        storage.close();
      } catch (IOException again) {
        e.addSuppressed(again);
      }
      throw e;
    }
  }

  /// Grants or removes write permission, durably. File systems apply a change of mode to the file
  /// and not to a descriptor, so only a confirmation precedes it. A stale change loses no data: the
  /// header decides whether a layer is frozen, and `doctor` repairs the mode.
  public static void setWritable(Path file, boolean writable) throws IOException {
    renew(HELD.get());
    if (writable && (Ownership.bits(file) & PoolAccess.GROUP_READ) != 0) {
      // Freezing also removed the write permission of a group that shares the pool.
      Path folder = LayerFiles.folderOf(file);
      int shared = PoolAccess.groupBits(folder);
      if (shared != 0 && Ownership.of(file).group() == Ownership.of(folder).group()) {
        setMode(file, Ownership.permissions(Ownership.bits(file) | 0200 | shared));
      }
    }
    Directories.setWritable(file, writable);
  }

  /// Like [#setWritable], for the whole mode and without a flush.
  public static void setMode(Path file, Set<PosixFilePermission> mode) throws IOException {
    renew(HELD.get());
    Files.setPosixFilePermissions(file, mode);
  }

  /// Returns the path at which to build a new file before [#publish] gives it its name. No other
  /// process uses that path, so writes to it need no lock.
  public Path staged(Path file) throws IOException {
    String name = file.getFileName() + PoolDirectory.UNFINISHED;
    return poolDir.virtual() ? work().resolve(name) : file.resolveSibling(name);
  }

  /// Renames a [#staged] file to its own name within the work folder, for a program that depends on
  /// the suffix. It disappears with the folder.
  public Path useInPlace(Path file) throws IOException {
    Path staged = staged(file);
    return fenced("create", () -> rename(staged, staged.resolveSibling(file.getFileName())));
  }

  /// Creates the [#staged] file, in place of an earlier one. Only the users of [PoolAccess] can
  /// read it.
  public FileStorage createStaged(Path file, LockMode mode) throws IOException {
    return createStaged(file, mode, staged -> PoolAccess.of(poolDir).grant(staged));
  }

  private FileStorage createStaged(Path file, LockMode mode, AtomicFile.Preparation preparation)
      throws IOException {
    Path staged = staged(file);
    return fenced(
        "create",
        () -> {
          FileStorage storage;
          try {
            storage = FileStorage.createPrivate(staged, mode);
          } catch (FileAlreadyExistsException _) {
            Files.delete(staged);
            storage = FileStorage.createPrivate(staged, mode);
          }
          try {
            preparation.prepare(staged);
            return storage;
          } catch (IOException | RuntimeException e) {
            try (FileStorage _ = storage) {
              throw e;
            }
          }
        });
  }

  /// Gives the [#staged] file or folder its name, atomically replacing any file of that name.
  public void publish(Path file) throws IOException {
    Path staged = staged(file);
    retain(file);
    fenced("publish", () -> rename(staged, file));
  }

  /// Like [#publish], but never replaces a file.
  ///
  /// @throws FileAlreadyExistsException if the name is taken
  public void publishNew(Path file) throws IOException {
    Path staged = staged(file);
    if (fenced("publish", () -> link(staged, file))) {
      Files.deleteIfExists(staged);
    } else if (Files.exists(file)) {
      throw new FileAlreadyExistsException(file.toString());
    } else {
      publish(file);
    }
  }

  /// Deletes the [#staged] file. That includes `NAME.new` next to the file, where earlier releases
  /// staged it.
  public void discardStaged(Path file) throws IOException {
    String name = file.getFileName() + PoolDirectory.UNFINISHED;
    delete(file.resolveSibling(name));
    WorkFolder own;
    synchronized (this) {
      own = work;
    }
    if (own != null) {
      Files.deleteIfExists(own.path().resolve(name));
    }
  }

  /// Creates or replaces a small file atomically and durably. It keeps its owner and mode.
  public void write(Path file, byte[] content) throws IOException {
    write(file, content, staged -> Ownership.inherit(file, staged));
  }

  /// Like [#write(Path, byte\[\])], with another way to set the owner and mode.
  public void write(Path file, byte[] content, AtomicFile.Preparation preparation)
      throws IOException {
    try (FileStorage storage = createStaged(file, LockMode.NONE, preparation)) {
      storage.write(0, ByteBuffer.wrap(content));
      storage.flush();
    }
    publish(file);
    Directories.flush(LayerFiles.folderOf(file));
  }

  /// Creates a folder that only its owner can enter.
  public void createPrivateFolder(Path folder) throws IOException {
    Path staged = poolDir.virtual() ? staged(folder) : folder;
    fenced("create", () -> Files.createDirectory(staged, PRIVATE));
    if (poolDir.virtual()) {
      publish(folder);
    }
  }

  /// Deletes a file. Returns false if it does not exist.
  ///
  /// @throws BusyException if this is the last name of an image that a process writes to
  public boolean delete(Path file) throws IOException {
    if (Files.isDirectory(file, LinkOption.NOFOLLOW_LINKS)) {
      throw new FileSystemException(file.toString(), null, "expected a file, found a directory");
    }
    if (file.toString().endsWith(PoolDirectory.SUFFIX)
        && Files.isRegularFile(file, LinkOption.NOFOLLOW_LINKS)
        && RetainedLayers.names(poolDir, file) <= 1
        && ImageUse.of(file).written()) {
      throw new BusyException(
          ProblemCode.BUSY,
          file + " is not deleted, because a process is writing to it",
          "Stop that process, then run: varve doctor %s --fix".formatted(poolDir.row().name()));
    }
    retain(file);
    return unlink(file);
  }

  /// Deletes an image on which the caller holds the writer's lock.
  public void deleteClaimed(FileStorage claim) throws IOException {
    unlink(claim.path());
  }

  private boolean unlink(Path file) throws IOException {
    Path doomed = detach(file);
    return doomed != null && Files.deleteIfExists(doomed);
  }

  /// Deletes a folder with all its contents, if it exists.
  public void deleteFolder(Path folder) throws IOException {
    Path doomed = detach(folder);
    if (doomed != null) {
      WorkFolder.remove(doomed);
    }
  }

  /// Moves a file or folder into the work folder. Returns its new path, or null if it is missing.
  private @Nullable Path detach(Path file) throws IOException {
    if (!poolDir.virtual()) {
      return file;
    }
    if (Files.notExists(file, LinkOption.NOFOLLOW_LINKS)) {
      return null;
    }
    Path doomed = newEntry();
    try {
      return fenced("delete", () -> rename(file, doomed));
    } catch (NoSuchFileException _) {
      return null;
    }
  }

  /// Renames a file, atomically replacing any file at the target. The new name is durable on
  /// return; the removal of the old one is not.
  ///
  /// The file must never be only in the work folder, whose contents the next holder deletes. So it
  /// is linked there and renamed out, and then loses its old name. A crash may leave it with both
  /// names; repeating the call then removes the old one.
  public void replace(Path from, Path to) throws IOException {
    boolean linked = isSameFile(from, to);
    if (!linked) {
      retain(to);
      Path link = poolDir.virtual() ? newEntry() : null;
      linked = link != null && fenced("link", () -> link(from, link));
      // A file system without hard links does not qualify as a shared one.
      Path source = link != null && linked ? link : from;
      if (!linked) {
        renew(held);
      }
      fenced("replace", () -> rename(source, to));
    }
    Directories.flush(LayerFiles.folderOf(to));
    if (linked) {
      unlink(from);
    }
  }

  /// Gives a file a second name, without a flush. Returns false if the file system refuses.
  public boolean addName(Path file, Path name) throws IOException {
    Path link = newEntry();
    if (!fenced("link", () -> link(file, link))) {
      return false;
    }
    fenced("publish", () -> rename(link, name));
    return true;
  }

  private void retain(Path file) throws IOException {
    RetainedLayers.retain(poolDir, file, Ownership::ensureSubfolder, this::addName);
  }

  /// Like [#replace], and the removal of the old name is durable too.
  public void move(Path from, Path to) throws IOException {
    replace(from, to);
    Directories.flush(LayerFiles.folderOf(from));
  }

  /// Renames a folder that belongs to one operation and has a unique name. A folder cannot be
  /// linked, but this one fences itself: recovery renames or removes it, and a stale rename fails.
  public static void renameOwnFolder(Path from, Path to) throws IOException {
    confirmHeld();
    rename(from, to);
  }

  /// Returns true if both paths exist and are hard links to one file.
  public static boolean isSameFile(Path one, Path other) throws IOException {
    return Files.isRegularFile(one, LinkOption.NOFOLLOW_LINKS)
        && Files.isRegularFile(other, LinkOption.NOFOLLOW_LINKS)
        && Files.isSameFile(one, other);
  }

  private static Path rename(Path from, Path to) throws IOException {
    return Files.move(from, to, StandardCopyOption.ATOMIC_MOVE);
  }

  /// Returns false if the file system does not link this file.
  private static boolean link(Path existing, Path link) throws IOException {
    try {
      Files.createLink(link, existing);
      return true;
    } catch (FileAlreadyExistsException | NoSuchFileException e) {
      throw e;
    } catch (FileSystemException | UnsupportedOperationException _) {
      // Java does not report the error number. A lasting failure also fails the caller's rename.
      return false;
    }
  }

  private Path newEntry() throws IOException {
    return work().resolve(Integer.toString(entries.incrementAndGet()));
  }

  /// Creates the work folder on first use. The confirmation after that proves that any later holder
  /// of the lock will find the folder.
  private synchronized Path work() throws IOException {
    if (!scope.exclusive()) {
      throw new IllegalStateException("a shared lock does not permit changes");
    }
    WorkFolder own = work;
    if (own == null) {
      own = WorkFolder.create(poolDir, scope, Ids.next(config));
      try {
        confirm(held);
      } catch (RuntimeException e) {
        own.release();
        throw e;
      }
      work = own;
    }
    return own.path();
  }

  /// Runs an operation on the work folder, and reports a lost lock if that is why it failed.
  private <T> T fenced(String position, Problems.Body<T> operation) throws IOException {
    EngineCall.requireNoLostLock();
    observe(position);
    try {
      return operation.run();
    } catch (IOException e) {
      if (poolDir.virtual() && Files.notExists(work())) {
        throw lost(e);
      }
      throw e;
    }
  }

  /// Removes the work folder, with any staged files that were not published. If the lock was lost,
  /// the rest of the engine call takes no other, and reports the loss as the cause of its failure.
  @Override
  public synchronized void close() {
    // The log is locked often, and the lock around it will notice the same loss.
    if (held.remove(this) && (held.isEmpty() || !scope.equals(LockScope.LOG))) {
      try {
        renew();
      } catch (StoreException _) {
        // The loss is recorded in the call. Changes that were committed before it remain valid.
      }
    }
    if (work != null) {
      work.release();
      work = null;
    }
  }
}
