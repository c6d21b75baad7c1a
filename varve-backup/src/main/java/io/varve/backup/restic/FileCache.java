// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.restic;

import io.varve.engine.file.AtomicFile;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.Objects;
import java.util.Set;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Local copies of index and snapshot files, which never change. They stay encrypted, and are
/// verified by their names. A failure of the cache is only a warning. Thread-safe.
///
/// @param root null for no cache
public record FileCache(@Nullable Path root, Consumer<String> warnings) {
  byte @Nullable [] get(String directory, Id id) {
    try {
      byte[] content = root == null ? null : Files.readAllBytes(root.resolve(directory + "/" + id));
      return content != null && Id.of(content).equals(id) ? content : null;
    } catch (NoSuchFileException _) {
      return null;
    } catch (IOException e) {
      warn(e);
      return null;
    }
  }

  void put(String directory, Id id, byte[] content) {
    try {
      if (root != null) {
        Files.createDirectories(root.resolve(directory));
        AtomicFile.of(root.resolve(directory + "/" + id)).withoutFlush().write(content);
      }
    } catch (IOException e) {
      warn(e);
    }
  }

  Set<Id> list(String directory) {
    Set<Id> ids = new HashSet<>();
    if (root != null && Files.isDirectory(root.resolve(directory))) {
      try (Stream<Path> files = Files.list(root.resolve(directory))) {
        files.map(file -> Id.ofKey(file.toString())).filter(Objects::nonNull).forEach(ids::add);
      } catch (IOException e) {
        warn(e);
      }
    }
    return ids;
  }

  /// Deletes the copies of all other files.
  void retain(String directory, Set<Id> existing) {
    if (root == null || !Files.isDirectory(root.resolve(directory))) {
      return;
    }
    try (DirectoryStream<Path> files = Files.newDirectoryStream(root.resolve(directory), "[!.]*")) {
      for (Path file : files) {
        if (!existing.contains(Id.ofKey(file.toString()))) {
          Files.deleteIfExists(file);
        }
      }
    } catch (IOException e) {
      warn(e);
    }
  }

  private void warn(IOException e) {
    warnings.accept("the repository's cache cannot be used: " + e);
  }
}
