// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.shared;

import io.varve.ffi.Errno;
import io.varve.ffi.Fd;
import io.varve.ffi.FileLocks;
import io.varve.ffi.OpenFlag;
import io.varve.ffi.SystemCallException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.DirectoryStream;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.function.Function;

/// Tests between two hosts that a file system behaves as a shared pool needs:
///
/// 1. A lock of one host excludes the other.
/// 2. A host that takes a lock sees the current names, sizes and contents.
/// 3. A rename into a directory that the other host has removed fails.
/// 4. An open file stays readable after the other host has deleted it.
///
/// One host calls [#probe]. The other keeps no state, and runs [#step] when it is asked. Both use a
/// scratch directory, which no part of the pool refers to.
public final class StoreContract {

  /// The start of the scratch directory's name.
  private static final String PREFIX = ".varve-probe-";

  private static final String OLD = "old";
  private static final String NEW = "new and longer";
  private static final String REPLY = "written by the other host";
  private static final String STALE = "a host that takes a lock sees outdated ";

  /// A step that the other host performs.
  public enum Step {
    /// Reads everything once, which fills its caches, and tries the lock.
    OBSERVE,
    /// Takes the lock, checks what has changed, and makes changes of its own.
    CHANGE
  }

  /// Runs [#step] on the other host.
  @FunctionalInterface
  public interface Partner {
    List<String> run(UUID probe, Step step);
  }

  private StoreContract() {}

  /// Returns the rules that the file system breaks, each as a clause.
  ///
  /// @param pool this host's path of the pool's directory
  public static List<String> probe(Path pool, UUID probe, Partner partner) throws IOException {
    Path folder = Files.createDirectory(pool.resolve(PREFIX + probe));
    try {
      return probeIn(folder, step -> partner.run(probe, step));
    } finally {
      try (DirectoryStream<Path> files = Files.newDirectoryStream(folder)) {
        for (Path file : files) {
          Files.deleteIfExists(file);
        }
      }
      Files.delete(folder);
    }
  }

  private static List<String> probeIn(Path folder, Function<Step, List<String>> partner)
      throws IOException {
    for (String name : List.of("lock", "data", "replaced", "open", "moved")) {
      write(folder.resolve(name), OLD);
    }
    Path removed = Files.createDirectory(folder.resolve("removed"));
    List<String> broken = new ArrayList<>();
    try (Fd open = Fd.open(folder.resolve("open"), 0)) {
      try (Fd lock = Fd.open(folder.resolve("lock"), 0, OpenFlag.WRITE)) {
        if (!new FileLocks(lock).tryExclusive(0, 1)) {
          return List.of("a new file cannot be locked");
        }
        broken.addAll(partner.apply(Step.OBSERVE));
        if (!broken.isEmpty()) {
          return broken;
        }
        write(folder.resolve("data"), NEW);
        write(folder.resolve("created"), NEW);
        write(folder.resolve("staged"), NEW);
        Files.move(
            folder.resolve("staged"), folder.resolve("replaced"), StandardCopyOption.ATOMIC_MOVE);
        new FileLocks(lock).unlock(0, 1);
      }
      broken.addAll(partner.apply(Step.CHANGE));
      if (!broken.isEmpty()) {
        return broken;
      }
      if (!has(folder.resolve("data"), REPLY)) {
        broken.add(STALE + "sizes or contents");
      }
      if (canRename(folder.resolve("moved"), removed.resolve("moved"))) {
        Files.deleteIfExists(removed.resolve("moved"));
        broken.add("a rename into a directory that another host has removed succeeds");
      }
      if (!canRead(open)) {
        broken.add("an open file cannot be read after another host has deleted it");
      }
    }
    return broken;
  }

  /// The other host's part. Returns the rules that it found broken.
  ///
  /// @param pool that host's path of the pool's directory
  public static List<String> step(Path pool, UUID probe, Step step) throws IOException {
    Path folder = pool.resolve(PREFIX + probe);
    if (!Files.exists(folder.resolve("lock"))) {
      return List.of("new files of one host do not appear on the other, so one may have a copy");
    }
    try (Fd lock = Fd.open(folder.resolve("lock"), 0, OpenFlag.WRITE)) {
      boolean locked = new FileLocks(lock).tryExclusive(0, 1);
      List<String> stale = stale(folder);
      if (step == Step.OBSERVE) {
        return locked ? List.of("a lock of one host does not exclude the other") : List.of();
      }
      if (!locked) {
        return List.of("a lock that one host has released does not pass to the other");
      }
      write(folder.resolve("data"), REPLY);
      Files.delete(folder.resolve("open"));
      Files.delete(folder.resolve("removed"));
      return stale;
    }
  }

  private static List<String> stale(Path folder) throws IOException {
    List<String> stale = new ArrayList<>();
    if (!has(folder.resolve("data"), NEW)) {
      stale.add(STALE + "sizes or contents");
    }
    boolean created = Files.exists(folder.resolve("created"));
    if (!has(folder.resolve("replaced"), NEW) || !created) {
      stale.add(STALE + "names");
    }
    return stale;
  }

  private static boolean has(Path file, String content) throws IOException {
    try {
      long size = Files.size(file);
      return Files.readString(file).equals(content) && size == content.length();
    } catch (NoSuchFileException _) {
      return false;
    }
  }

  private static void write(Path file, String content) throws IOException {
    Files.writeString(
        file,
        content,
        StandardOpenOption.CREATE,
        StandardOpenOption.WRITE,
        StandardOpenOption.DSYNC);
  }

  /// Any other error than that of a missing directory proves nothing, and is thrown.
  private static boolean canRename(Path from, Path to) throws IOException {
    try {
      Files.move(from, to, StandardCopyOption.ATOMIC_MOVE);
      return true;
    } catch (FileSystemException e) {
      if (isGone(e) && Files.exists(from)) {
        return false;
      }
      throw e;
    }
  }

  private static boolean canRead(Fd deleted) throws IOException {
    try {
      return deleted.pread(0, ByteBuffer.allocate(OLD.length())) == OLD.length();
    } catch (SystemCallException e) {
      if (e.errno() == Errno.ENOENT || e.errno() == Errno.ESTALE) {
        return false;
      }
      throw e;
    }
  }

  /// The JDK reports `ESTALE` only as text.
  private static boolean isGone(FileSystemException e) {
    return e instanceof NoSuchFileException || "Stale file handle".equals(e.getReason());
  }
}
