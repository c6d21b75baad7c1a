// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.store;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.StoreException;
import io.varve.engine.file.AtomicFile;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.file.AccessDeniedException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// A repository in a directory, with the layout of restic's `local` backend.
public final class DirectoryStore implements ObjectStore {
  private static final List<String> DIRECTORIES =
      List.of("data", "index", "keys", "locks", "snapshots");

  private final Path root;
  private final Throttle throttle;

  public DirectoryStore(Path root, Throttle throttle) {
    this.root = root;
    this.throttle = throttle;
  }

  /// Creates the directories of a repository, unless `root` already has one.
  public void prepare() {
    try {
      if (Files.isDirectory(root.resolve("keys"))) {
        return;
      }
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
          "Check that its file system is mounted. If the backups are lost, repeat its 'varve repo"
              + " add' with --recreate.");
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
      return read == content.length ? content : Arrays.copyOf(content, read);
    } catch (NoSuchFileException _) {
      requirePresent();
      return null;
    } catch (IOException e) {
      throw failure(e);
    }
  }

  @Override
  public void put(String key, ByteBuffer content) {
    requirePresent();
    if (key.startsWith("data/")) {
      throttle.acquire(content.remaining());
    }
    Path file = root.resolve(key);
    try {
      AtomicFile.createFolder(Objects.requireNonNull(file.getParent()));
      AtomicFile.of(file).write(content);
    } catch (IOException e) {
      throw failure(e);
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
    if (text.contains("No space left") || text.contains("quota exceeded")) {
      return new StoreException(
          ProblemCode.NO_SPACE,
          "the file system of " + root + " is full",
          "Free space there, or delete backups and run restic prune.",
          e);
    }
    return new StoreException(
        ProblemCode.IO_ERROR, root + ": " + text, "Check that file system, then retry.", e);
  }

  @Override
  public void close() {}
}
