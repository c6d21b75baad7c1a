// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.store;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.StoreException;
import io.varve.engine.file.AtomicFile;
import io.varve.engine.file.HangGuard;
import io.varve.engine.file.MountPoints;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.NoSpaceException;
import io.varve.image.storage.internal.Directories;
import io.varve.image.threads.Throttle;
import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.file.AccessDeniedException;
import java.nio.file.DirectoryStream;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// A repository in a directory, with the layout of restic's `local` backend. All I/O has a
/// deadline, because the file system may hang.
public final class DirectoryStore implements ObjectStore {
  private static final List<String> DIRECTORIES =
      List.of("data", "index", "keys", "locks", "snapshots");

  private static final int RESERVE_PERCENT = 5;
  private static final long LARGEST_RESERVE = 4L << 30;

  /// With less free space, even a directory or an empty file may not fit.
  private static final long EXHAUSTED = 64 << 10;

  /// The temporary files of Varve and of restic.
  private static final String TEMPORARY = "\\..*\\.new|\\p{XDigit}{64}-tmp-.*";

  private static final String CONFIG = "config";

  /// Their readers report a bad sector as damage to that file.
  private static final String VERIFIED_BY_NAME = "(data|index|snapshots)/.*";

  private static final int READ_ATTEMPTS = 2;
  private static final int READ_BYTES = 1 << 20;

  private final Path root;
  private final Throttle throttle;
  private final boolean reserve;
  private final HangGuard.Deadline deadline;

  /// The file `config` as it was first read, or last written. It identifies the drive.
  private final AtomicReference<byte @Nullable []> identity = new AtomicReference<>();

  public DirectoryStore(Path root, Throttle throttle) {
    this(root, throttle, false);
  }

  /// @param reserve packs leave free space for a prune, which writes before it deletes
  public DirectoryStore(Path root, Throttle throttle, boolean reserve) {
    this(root, throttle, reserve, HangGuard.Deadline.TRANSFER);
  }

  private DirectoryStore(
      Path root, Throttle throttle, boolean reserve, HangGuard.Deadline deadline) {
    this.deadline = deadline;
    this.reserve = reserve;
    this.root = root;
    this.throttle = throttle;
  }

  /// A store with the short deadline of a check.
  public static DirectoryStore forProbe(Path root) {
    return new DirectoryStore(root, Throttle.NONE, false, HangGuard.Deadline.PROBE);
  }

  private interface Action {
    void run() throws IOException;
  }

  /// Runs I/O in the directory under its deadline.
  public <T> T call(HangGuard.Body<T> io) {
    try {
      return HangGuard.of(root)
          .call(
              deadline,
              () -> {
                try {
                  return io.run();
                } catch (IOException e) {
                  // It examines the file system.
                  throw failure(e);
                }
              });
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private void run(Action io) {
    call(() -> {
      io.run();
      return true;
    });
  }

  /// Fails if the file system hangs. No client of a network file system caches its free space.
  public void requireResponding() {
    call(() -> root.toFile().getUsableSpace());
  }

  /// Creates the directories of a repository, unless `root` already has one.
  public void prepare() {
    run(() -> {
      if (Files.isDirectory(root.resolve("keys"))) {
        return;
      }
      MountPoints.requireMounted(root);
      HangGuard.requireAwaited();
      AtomicFile.createFolder(root);
      try (Stream<Path> files = Files.list(root)) {
        if (files
            .map(file -> file.getFileName().toString())
            .anyMatch(name -> !DIRECTORIES.contains(name) && !name.equals("lost+found"))) {
          throw new RefusedException(
              ProblemCode.FILE_EXISTS,
              root + " is neither empty nor a restic repository",
              "Name an empty directory.");
        }
      }
      for (String directory : DIRECTORIES) {
        AtomicFile.createFolder(root.resolve(directory));
      }
    });
  }

  /// The mount point of an unmounted file system must not pass for a repository that lost its
  /// files.
  private void requirePresent() {
    if (!Files.isDirectory(root.resolve("keys"))) {
      throw new StoreException(
          ProblemCode.IO_ERROR,
          root + " is missing or unreadable, or has no repository",
          "Check that its file system is mounted. To add another drive there, give it its own"
              + " name in 'varve repo add'. If the backups are lost, add --recreate.");
    }
    requireSameDrive();
  }

  /// Another drive at this mount point must get none of our files, and lacks all of them.
  private void requireSameDrive() {
    byte[] expected = identity.get();
    if (expected == null) {
      return;
    }
    try (InputStream in = Files.newInputStream(root.resolve(CONFIG))) {
      if (!Arrays.equals(expected, in.readNBytes(expected.length))) {
        throw new StoreException(
            ProblemCode.IO_ERROR,
            "the drive of " + root + " was replaced, or its file 'config' has changed",
            "Mount the same drive again, then retry.");
      }
    } catch (IOException e) {
      throw failure(e);
    }
  }

  @Override
  public Map<String, Long> list(String directory) {
    Map<String, Long> sizes = new HashMap<>();
    run(() -> {
      collect(root.resolve(directory), directory, sizes);
      requireSameDrive();
    });
    return sizes;
  }

  private void collect(Path path, String key, Map<String, Long> sizes) throws IOException {
    HangGuard.requireAwaited();
    HangGuard.progress();
    try {
      BasicFileAttributes attributes = Files.readAttributes(path, BasicFileAttributes.class);
      if (!attributes.isDirectory()) {
        sizes.put(key, attributes.size());
        return;
      }
      try (DirectoryStream<Path> files = Files.newDirectoryStream(path)) {
        for (Path file : files) {
          String name = file.getFileName().toString();
          if (!name.startsWith(".")) {
            collect(file, key + "/" + name, sizes);
          }
        }
      }
    } catch (NoSuchFileException _) {
      // Another process has just deleted it, or a copy has left out an empty directory.
      requirePresent();
    }
  }

  @Override
  public byte @Nullable [] get(String key, long offset, int length) {
    return call(() -> Optional.ofNullable(read(key, offset, length))).orElse(null);
  }

  private byte @Nullable [] read(String key, long offset, int length) throws IOException {
    try (InputStream in = Files.newInputStream(root.resolve(key))) {
      long size = Files.size(root.resolve(key));
      byte[] content = new byte[Math.clamp(size - offset, 0, length)];
      in.skipNBytes(Math.min(offset, size));
      int read = in.readNBytes(content, 0, content.length);
      content = read == content.length ? content : Arrays.copyOf(content, read);
      if (key.equals(CONFIG) && offset == 0) {
        identity.compareAndSet(null, content.clone());
      }
      return content;
    } catch (NoSuchFileException _) {
      requirePresent();
      return null;
    } catch (IOException e) {
      if (!key.matches(VERIFIED_BY_NAME)) {
        throw e;
      }
      return readOrSkip(key, offset, length);
    }
  }

  @Override
  public byte @Nullable [] readBack(String key, long offset, int length) {
    return call(() -> Optional.ofNullable(readOrSkip(key, offset, length))).orElse(null);
  }

  private byte @Nullable [] readOrSkip(String key, long offset, int length) throws IOException {
    for (int attempt = 0; attempt < READ_ATTEMPTS; attempt++) {
      try {
        return readUncached(key, offset, length);
      } catch (IOException e) {
        if (Files.notExists(root.resolve(key))) {
          requirePresent();
          return null;
        }
        if (!Files.isReadable(root.resolve(key))) {
          throw e;
        }
        // It is a bad sector only if the drive still reads another file.
        readUncached(CONFIG, 0, 1);
      }
    }
    return new byte[0];
  }

  private byte[] readUncached(String key, long offset, int length) throws IOException {
    try (FileStorage file =
        FileStorage.open(root.resolve(key), FileAccess.READ_ONLY, LockMode.NONE)) {
      byte[] content = new byte[Math.clamp(file.size() - offset, 0, length)];
      file.dropCache();
      for (int at = 0; at < content.length; at += READ_BYTES) {
        HangGuard.progress();
        int step = Math.min(READ_BYTES, content.length - at);
        file.read(offset + at, ByteBuffer.wrap(content, at, step));
      }
      file.dropCache();
      return content;
    }
  }

  @Override
  public void put(String key, ByteBuffer content) {
    if (key.startsWith("data/")) {
      throttle.take(content.remaining());
    }
    run(() -> write(key, content));
  }

  private void write(String key, ByteBuffer content) throws IOException {
    boolean pack = key.startsWith("data/");
    requirePresent();
    if (pack && usesReserve(content.remaining())) {
      throw full(null);
    }
    Path file = root.resolve(key);
    createFolder(Objects.requireNonNull(file.getParent()));
    (pack ? AtomicFile.of(file).uncached() : AtomicFile.of(file)).write(content);
    if (key.equals(CONFIG)) {
      byte[] written = new byte[content.remaining()];
      content.duplicate().get(written);
      identity.set(written);
    }
    if (pack && usesReserve(0)) {
      // Concurrent uploads have counted on the same free space. No index has this pack yet.
      AtomicFile.of(file).delete();
      throw full(null);
    }
  }

  private boolean usesReserve(long additionalBytes) {
    File folder = root.toFile();
    long total = reserve ? folder.getTotalSpace() : 0;
    // Some network file systems report no size.
    return total > 0
        && folder.getUsableSpace() - additionalBytes
            < Math.min(total / 100 * RESERVE_PERCENT, LARGEST_RESERVE);
  }

  /// The keys of the packs and index files that are being written, or whose writer was interrupted.
  public List<String> temporaryFiles() {
    return call(this::findTemporaryFiles);
  }

  private List<String> findTemporaryFiles() throws IOException {
    List<String> keys = new ArrayList<>();
    for (String directory : List.of("data", "index")) {
      if (Files.isDirectory(root.resolve(directory))) {
        try (Stream<Path> files = Files.walk(root.resolve(directory), 2)) {
          files.forEach(file -> {
            HangGuard.progress();
            if (String.valueOf(file.getFileName()).matches(TEMPORARY)) {
              keys.add(root.relativize(file).toString());
            }
          });
        } catch (UncheckedIOException e) {
          // A running backup renames its temporary files.
          if (!(e.getCause() instanceof NoSuchFileException)) {
            throw failure(Objects.requireNonNull(e.getCause()));
          }
        }
      }
    }
    return keys;
  }

  /// Never creates the root, which would be under the mount point of a drive that has just gone.
  private void createFolder(Path folder) throws IOException {
    if (!folder.equals(root) && !Files.isDirectory(folder)) {
      Path parent = Objects.requireNonNull(folder.getParent());
      createFolder(parent);
      try {
        Files.createDirectory(folder);
      } catch (FileAlreadyExistsException _) {
        // Another upload has created it. If it is a file, the write fails.
      }
      Directories.flush(parent);
    }
  }

  @Override
  public void delete(String key) {
    run(() -> {
      requirePresent();
      AtomicFile.of(root.resolve(key)).delete();
    });
  }

  private StoreException failure(IOException e) {
    String text = String.valueOf(e.getMessage());
    if (e instanceof AccessDeniedException) {
      return new StoreException(
          ProblemCode.ACCESS_DENIED, text + ": permission denied", "Check its permissions.", e);
    }
    // Java reports no error number if it cannot create or rename a file.
    File folder = root.toFile();
    if (e instanceof NoSpaceException
        || (e instanceof FileSystemException
            && folder.getTotalSpace() > 0
            && folder.getUsableSpace() < EXHAUSTED)) {
      return full(e);
    }
    return new StoreException(
        ProblemCode.IO_ERROR, root + ": " + text, "Check that file system, then retry.", e);
  }

  private StoreException full(@Nullable IOException cause) {
    return new StoreException(
        ProblemCode.NO_SPACE,
        "the file system of %s is full%s"
            .formatted(root, cause == null ? ", except for the reserve for a prune" : ""),
        reserve
            ? "Free space there, or delete backups, which upkeep then prunes."
            : "Deleted backups use space until a prune. Repeat 'varve repo add' with --auto-prune"
                + " and the password, or run restic prune --max-repack-size 0.",
        cause);
  }

  @Override
  public void close() {}
}
