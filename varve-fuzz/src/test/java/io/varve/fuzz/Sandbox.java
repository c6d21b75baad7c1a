// SPDX-License-Identifier: Apache-2.0
package io.varve.fuzz;

import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.Set;
import java.util.stream.Stream;

/// The directories of a target, and beside them a file that no input may make it access.
public final class Sandbox implements Closeable {
  /// The forbidden file, relative to a directory of the target.
  public static final String RELATIVE_SECRET = "../outside/secret";

  private final Path root;
  private final Path secret;
  private final Set<Path> granted = new HashSet<>();
  private final FileWatch watch;

  /// @param root an empty directory
  Sandbox(Path root) throws IOException {
    this.root = root;
    Path outside = Files.createDirectory(root.resolve("outside"));
    secret = Files.write(outside.resolve("secret"), new byte[1 << 20]);
    granted.add(root);
    watch = new FileWatch(root, outside);
  }

  /// Creates a directory that the target may use.
  public Path directory(String name) throws IOException {
    Path directory = root.resolve(name);
    granted.add(directory);
    return Files.createDirectories(directory);
  }

  /// The absolute path of the forbidden file, for seeds that name it.
  public Path secret() {
    return secret;
  }

  /// Fails if a file beside the target's directories was accessed since the last call.
  void requireNoEscape() {
    Set<Path> accessed = watch.drain();
    accessed.removeAll(granted);
    if (!accessed.isEmpty()) {
      throw new AssertionError("access to another file: " + accessed);
    }
  }

  /// Deletes the entries of a directory.
  public static void empty(Path directory) throws IOException {
    try (Stream<Path> entries = Files.walk(directory)) {
      for (Path each : entries.skip(1).toList().reversed()) {
        Files.delete(each);
      }
    }
  }

  @Override
  public void close() {
    watch.close();
  }
}
