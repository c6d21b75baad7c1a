// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.file;

import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.internal.Directories;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.Objects;
import java.util.concurrent.ThreadLocalRandom;

/// A small file that is replaced as a whole: write a temporary file, flush it, rename it, flush the
/// directory.
///
/// Readers see the old content or the new one, also after a crash or a power failure. A change is
/// durable when its method returns. A failed write leaves the old content and no temporary file. A
/// worker that its [HangGuard] has abandoned changes nothing.
///
/// Immutable and thread-safe.
public final class AtomicFile {
  private static final String TEMPORARY = ".new";

  /// Runs on the temporary file before it is flushed and renamed, for example to set its owner.
  @FunctionalInterface
  public interface Preparation {
    void prepare(Path temporary) throws IOException;
  }

  private final Path file;
  private final boolean singleWriter;
  private final boolean durable;
  private final boolean cached;
  private final Preparation preparation;

  private AtomicFile(
      Path file, boolean singleWriter, boolean durable, boolean cached, Preparation preparation) {
    this.file = file;
    this.singleWriter = singleWriter;
    this.durable = durable;
    this.cached = cached;
    this.preparation = preparation;
  }

  /// A file with mode 0600 that several processes may write at once; the last one wins. Temporary
  /// files are hidden and have unique names.
  public static AtomicFile of(Path file) {
    return new AtomicFile(file, false, true, true, _ -> {});
  }

  /// A file with mode 0644 whose writers exclude each other by a lock. The temporary file is always
  /// `NAME.new`, so the next write removes the one that a killed process left.
  public static AtomicFile singleWriter(Path file) {
    return new AtomicFile(file, true, true, true, _ -> {});
  }

  /// Skips both flushes. Only for checksummed caches, and for state that is void after a reboot: a
  /// power failure may leave the file empty.
  public AtomicFile withoutFlush() {
    return new AtomicFile(file, singleWriter, false, cached, preparation);
  }

  /// The content leaves the page cache once it is flushed.
  public AtomicFile uncached() {
    return new AtomicFile(file, singleWriter, durable, false, preparation);
  }

  public AtomicFile preparedBy(Preparation step) {
    return new AtomicFile(file, singleWriter, durable, cached, step);
  }

  /// Creates or replaces the file, in UTF-8.
  public void write(String text) throws IOException {
    write(text.getBytes(StandardCharsets.UTF_8));
  }

  /// Creates or replaces the file.
  public void write(byte[] content) throws IOException {
    write(ByteBuffer.wrap(content));
  }

  /// Does not change the buffer's position.
  public void write(ByteBuffer content) throws IOException {
    store(content.duplicate(), true);
  }

  /// Creates the file, in UTF-8.
  ///
  /// @throws FileAlreadyExistsException if it exists; it is not changed
  public void create(String text) throws IOException {
    store(StandardCharsets.UTF_8.encode(text), false);
  }

  /// Deletes the file. Returns false if it did not exist.
  public boolean delete() throws IOException {
    boolean flush = durable && Files.isDirectory(folder());
    HangGuard.requireAwaited();
    return flush ? Directories.delete(file) : Files.deleteIfExists(file);
  }

  /// Gives the file another name in its directory, durably.
  ///
  /// @throws java.nio.file.FileAlreadyExistsException if that name is taken
  public void renameTo(String name) throws IOException {
    Files.move(file, file.resolveSibling(name));
    Directories.flush(folder());
  }

  /// Creates a directory and its missing parents durably. A flushed file is lost with its directory
  /// otherwise.
  public static void createFolder(Path folder) throws IOException {
    Path parent = folder.toAbsolutePath().getParent();
    if (parent != null && !Files.isDirectory(folder)) {
      createFolder(parent);
      Files.createDirectories(folder);
      Directories.flush(parent);
    }
  }

  private void store(ByteBuffer content, boolean replace) throws IOException {
    String name =
        singleWriter
            ? String.valueOf(file.getFileName())
            : "." + Long.toUnsignedString(ThreadLocalRandom.current().nextLong());
    Path temporary = folder().resolve(name + TEMPORARY);
    if (singleWriter) {
      // A leftover may belong to another user, or be a symbolic link.
      Files.deleteIfExists(temporary);
    }
    // Some file systems, such as a mount of rclone, can write a file only when they create it.
    FileStorage storage =
        singleWriter
            ? FileStorage.create(temporary, LockMode.NONE)
            : FileStorage.createPrivate(temporary, LockMode.NONE);
    try {
      try (storage) {
        preparation.prepare(temporary);
        if (!cached) {
          storage.passCache();
        }
        storage.write(0, content);
        if (durable) {
          storage.flush();
        }
      }
      HangGuard.requireAwaited();
      if (replace) {
        Files.move(temporary, file, StandardCopyOption.ATOMIC_MOVE);
      } else {
        Files.createLink(file, temporary);
      }
    } finally {
      Files.deleteIfExists(temporary);
    }
    if (durable) {
      Directories.flush(folder());
    }
  }

  private Path folder() {
    return Objects.requireNonNull(file.toAbsolutePath().getParent());
  }
}
