// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.store;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.StoreException;
import io.varve.engine.file.AtomicFile;
import io.varve.engine.file.MountPoints;
import io.varve.image.storage.Directories;
import io.varve.image.storage.NoSpaceException;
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
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// A repository in a directory, with the layout of restic's `local` backend.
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

  private final Path root;
  private final Throttle throttle;
  private final boolean reserve;

  /// The file `config` as it was first read, or last written. It identifies the drive.
  private final AtomicReference<byte @Nullable []> identity = new AtomicReference<>();

  public DirectoryStore(Path root, Throttle throttle) {
    this(root, throttle, false);
  }

  /// @param reserve packs leave free space for a prune, which writes before it deletes
  public DirectoryStore(Path root, Throttle throttle, boolean reserve) {
    this.reserve = reserve;
    this.root = root;
    this.throttle = throttle;
  }

  /// Creates the directories of a repository, unless `root` already has one.
  public void prepare() {
    try {
      if (Files.isDirectory(root.resolve("keys"))) {
        return;
      }
      MountPoints.requireMounted(root);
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
    } catch (IOException e) {
      throw failure(e);
    }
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
    try {
      collect(root.resolve(directory), directory, sizes);
    } catch (IOException e) {
      throw failure(e);
    }
    requireSameDrive();
    return sizes;
  }

  private void collect(Path path, String key, Map<String, Long> sizes) throws IOException {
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
      throw failure(e);
    }
  }

  @Override
  public void put(String key, ByteBuffer content) {
    boolean pack = key.startsWith("data/");
    if (pack) {
      throttle.acquire(content.remaining());
    }
    requirePresent();
    if (pack && usesReserve(content.remaining())) {
      throw full(null);
    }
    Path file = root.resolve(key);
    try {
      createFolder(Objects.requireNonNull(file.getParent()));
      AtomicFile.of(file).write(content);
    } catch (IOException e) {
      throw failure(e);
    }
    if (key.equals(CONFIG)) {
      byte[] written = new byte[content.remaining()];
      content.duplicate().get(written);
      identity.set(written);
    }
    if (pack && usesReserve(0)) {
      // Concurrent uploads have counted on the same free space. No index has this pack yet.
      delete(key);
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
    List<String> keys = new ArrayList<>();
    for (String directory : List.of("data", "index")) {
      if (Files.isDirectory(root.resolve(directory))) {
        try (Stream<Path> files = Files.walk(root.resolve(directory), 2)) {
          files
              .filter(file -> String.valueOf(file.getFileName()).matches(TEMPORARY))
              .forEach(file -> keys.add(root.relativize(file).toString()));
        } catch (IOException e) {
          throw failure(e);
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
    requirePresent();
    try {
      AtomicFile.of(root.resolve(key)).delete();
    } catch (IOException e) {
      throw failure(e);
    }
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
