// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import io.varve.api.ApiException;
import io.varve.ops.io.Tool;
import java.io.Closeable;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/// A private temporary directory with its FUSE mounts and helper processes.
///
/// A small shell process removes the mounts and the directory when its input closes, so they are
/// also removed if Varve is killed. The helpers exit when their mounts are gone.
final class Workspace implements Closeable {
  private static final int TIMEOUT_SECONDS = 30;

  private static final String CLEANUP =
      """
      trap '' HUP INT TERM PIPE
      read -r line
      for point in "$1"/files "$1"/disk; do
        fusermount3 -uz "$point" || umount -l "$point" || fusermount -uz "$point"
      done >/dev/null 2>&1
      chmod -R u+rwX "$1"/copies >/dev/null 2>&1
      rm -rf --one-file-system "$1"
      """;

  private static final List<String> NO_FUSE =
      List.of(
          "Permission denied", "not permitted", "privilege", "/dev/fuse", "modprobe", "fusermount");

  private final Path directory;
  private final Process cleanup;
  private final List<Process> helpers = new ArrayList<>();
  private final Thread hook = new Thread(this::removeAtExit);

  Workspace() throws IOException {
    directory = Files.createTempDirectory("varve-files").toRealPath();
    cleanup =
        new ProcessBuilder("/bin/sh", "-c", CLEANUP, "varve", directory.toString())
            .redirectErrorStream(true)
            .start();
    Runtime.getRuntime().addShutdownHook(hook);
  }

  Path directory() {
    return directory;
  }

  /// The mount point for the volume as one file.
  Path disk() {
    return directory.resolve("disk");
  }

  /// The mount point for the guest's directory tree.
  Path files() {
    return directory.resolve("files");
  }

  /// The directory for copies of guest files, which may have any permissions.
  Path copies() {
    return directory.resolve("copies");
  }

  /// Starts a helper that runs until [#close].
  synchronized Process start(ProcessBuilder command) throws IOException {
    helpers.add(command.start());
    return helpers.getLast();
  }

  /// Starts a FUSE program in the foreground and waits for its mount.
  ///
  /// @param point [#disk] or [#files]
  /// @throws ApiException if this user cannot mount
  void mount(Path point, Tool tool, Object... arguments) throws IOException {
    Files.createDirectory(point);
    Path log = Path.of(point + ".log");
    Process program = start(tool.command(arguments).redirectOutput(log.toFile()));
    Object device = Files.getAttribute(directory, "unix:dev");
    for (int i = 0; i < TIMEOUT_SECONDS * 100 && !exits(program, 10); i++) {
      if (!Files.getAttribute(point, "unix:dev").equals(device)) {
        return;
      }
    }
    throw mountFailure(
        String.valueOf(tool.program().getFileName()),
        new String(Files.readAllBytes(log), StandardCharsets.UTF_8));
  }

  /// @throws ApiException if the output shows that this user cannot mount
  static IOException mountFailure(String program, String output) {
    String message =
        "%s cannot mount the snapshot: %s"
            .formatted(program, output.strip().lines().findFirst().orElse("no message"));
    if (NO_FUSE.stream().anyMatch(output::contains)) {
      throw ApiException.usage(message, "run the command as root, on a host that has /dev/fuse");
    }
    return new IOException(message);
  }

  static boolean exits(Process program, long millis) throws IOException {
    try {
      return program.waitFor(millis, TimeUnit.MILLISECONDS);
    } catch (InterruptedException _) {
      Thread.currentThread().interrupt();
      throw new InterruptedIOException("interrupted while waiting for process " + program.pid());
    }
  }

  /// Helpers write only to the scratch overlay, so they need no orderly shutdown.
  static void kill(Process helper) {
    Stream.concat(helper.descendants(), Stream.of(helper.toHandle()))
        .toList()
        .forEach(ProcessHandle::destroyForcibly);
  }

  private synchronized void remove() throws IOException {
    helpers.reversed().forEach(Workspace::kill);
    try {
      for (Process helper : helpers) {
        exits(helper, TIMEOUT_SECONDS * 1000L);
      }
    } finally {
      cleanup.getOutputStream().close();
    }
    if (!exits(cleanup, TIMEOUT_SECONDS * 1000L) || cleanup.exitValue() != 0) {
      throw new IOException("cannot unmount and remove " + directory);
    }
  }

  private void removeAtExit() {
    try {
      remove();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  @Override
  public void close() throws IOException {
    try {
      Runtime.getRuntime().removeShutdownHook(hook);
    } catch (IllegalStateException _) {
      // The JVM is shutting down, and the hook runs as well.
    }
    remove();
  }
}
