// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import io.varve.ops.io.Tool;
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

/// A private temporary directory, whose programs are children of this process.
///
/// A small shell process removes the mounts and the directory when its input closes, so they are
/// also removed if Varve is killed. The helpers exit when their mounts are gone.
final class Workspace implements MountSpace {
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

  @Override
  public Path directory() {
    return directory;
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

  @Override
  public void mount(Path point, Tool tool, Object... arguments) throws IOException {
    Files.createDirectory(point);
    Path log = Path.of(point + ".log");
    Process program = start(tool.command(arguments).redirectOutput(log.toFile()));
    if (!awaitMount(point, millis -> exits(program, millis))) {
      throw mountFailure(
          String.valueOf(tool.program().getFileName()),
          new String(Files.readAllBytes(log), StandardCharsets.UTF_8));
    }
  }

  @Override
  public Process guestfish(Tool guestfish, String settings) throws IOException {
    ProcessBuilder command =
        guestfish.command("--no-sync").redirectInput(ProcessBuilder.Redirect.PIPE);
    Appliance.configure(command, settings, this);
    return start(command);
  }

  @Override
  public String mountFix() throws IOException {
    return MountHelper.isNeeded()
        ? "this process lacks CAP_SYS_ADMIN; start the helper that mounts for it: systemctl start"
            + " varve-mount.socket (a container without systemd needs that capability)"
        : "run the command as root, on a host that has /dev/fuse";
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
        exits(helper, TIMEOUT.toMillis());
      }
    } finally {
      cleanup.getOutputStream().close();
    }
    if (!exits(cleanup, TIMEOUT.toMillis()) || cleanup.exitValue() != 0) {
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
