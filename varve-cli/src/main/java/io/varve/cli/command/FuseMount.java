// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.UsageException;
import io.varve.cli.io.Tool;
import java.io.Closeable;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// A FUSE program and its mount, in a folder that other users cannot enter. Both end with Varve,
/// also after SIGTERM.
final class FuseMount implements Closeable {
  private static final int SECONDS = 10;

  private final Path folder;
  private final String searchPath;
  private final Thread hook = new Thread(this::endAtExit);
  private @Nullable Process process;

  /// @param searchPath for fusermount3
  FuseMount(String searchPath) throws IOException {
    this.searchPath = searchPath;
    folder = Files.createTempDirectory("varve-files").toRealPath();
    Runtime.getRuntime().addShutdownHook(hook);
  }

  Path point() {
    return folder.resolve("mount");
  }

  private Path log() {
    return folder.resolve("log");
  }

  /// Starts a program that stays in the foreground, and waits for its mount at [#point].
  ///
  /// @throws UsageException if this user may not mount
  synchronized void start(Tool tool, Object... arguments) throws IOException {
    Files.createDirectory(point());
    Process started = tool.command(arguments).redirectOutput(log().toFile()).start();
    process = started;
    for (int i = 0; i < SECONDS * 100 && !ends(started, 10); i++) {
      if (isMounted()) {
        return;
      }
    }
    String output = new String(Files.readAllBytes(log()), StandardCharsets.UTF_8).strip();
    String message =
        "%s cannot mount the snapshot: %s"
            .formatted(
                tool.program().getFileName(), output.lines().findFirst().orElse("no message"));
    if (Stream.of(
            "Permission denied",
            "not permitted",
            "privilege",
            "/dev/fuse",
            "modprobe",
            "fusermount")
        .anyMatch(output::contains)) {
      throw new UsageException(message, "run it as root, on a machine that has /dev/fuse");
    }
    throw new IOException(message);
  }

  private boolean isMounted() throws IOException {
    return !Files.getAttribute(point(), "unix:dev").equals(Files.getAttribute(folder, "unix:dev"));
  }

  private static boolean ends(Process program, long millis) {
    try {
      return program.waitFor(millis, TimeUnit.MILLISECONDS);
    } catch (InterruptedException _) {
      Thread.currentThread().interrupt();
      return false;
    }
  }

  private synchronized void end() throws IOException {
    if (process != null) {
      process.destroy();
      if (!ends(process, SECONDS * 1000L)) {
        ends(process.destroyForcibly(), SECONDS * 1000L);
      }
    }
    try {
      Files.deleteIfExists(point());
    } catch (IOException e) {
      // A program that crashed has left its mount.
      Tool.find("fusermount3", searchPath).orElseThrow(() -> e).must("-uz", point());
      Files.delete(point());
    }
    Files.deleteIfExists(log());
    Files.deleteIfExists(folder);
  }

  private void endAtExit() {
    try {
      end();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  @Override
  public void close() throws IOException {
    end();
    try {
      Runtime.getRuntime().removeShutdownHook(hook);
    } catch (IllegalStateException _) {
      // Varve is ending already.
    }
  }
}
