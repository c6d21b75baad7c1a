// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import io.varve.api.ApiException;
import io.varve.ops.io.Tool;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;

/// A private directory with its FUSE mounts and the programs that serve them. All of them end when
/// it is closed, or when this process dies.
interface MountSpace extends Closeable {
  Duration TIMEOUT = Duration.ofSeconds(30);

  /// Opens a [Workspace], or a [MountHelper] if this process may not mount.
  static MountSpace open() throws IOException {
    return MountHelper.isNeeded() && Files.exists(MountHelper.SOCKET)
        ? MountHelper.connect(MountHelper.SOCKET)
        : new Workspace();
  }

  /// Has the same path for this process and for the programs.
  Path directory();

  /// The mount point for the volume as one file.
  default Path disk() {
    return directory().resolve("disk");
  }

  /// The mount point for the guest's directory tree.
  default Path files() {
    return directory().resolve("files");
  }

  /// Starts nbdfuse or ntfs-3g in the foreground and waits for its mount.
  ///
  /// @param point [#disk] or [#files]
  /// @throws ApiException if this process cannot mount
  void mount(Path point, Tool tool, Object... arguments) throws IOException;

  /// Starts guestfish, which reads commands from its input. No other program may follow.
  ///
  /// @param settings the value of `LIBGUESTFS_BACKEND_SETTINGS`
  Process guestfish(Tool guestfish, String settings) throws IOException;

  /// Waits briefly for the end of a program.
  interface ExitCheck {
    boolean exits(long millis) throws IOException;
  }

  /// Returns false if the program exits without mounting, or takes too long.
  default boolean awaitMount(Path point, ExitCheck program) throws IOException {
    Object device = Files.getAttribute(directory(), "unix:dev");
    for (long waited = 0; waited < TIMEOUT.toMillis() && !program.exits(10); waited += 10) {
      if (!Files.getAttribute(point, "unix:dev").equals(device)) {
        return true;
      }
    }
    return false;
  }

  /// @throws ApiException if the output shows that this process cannot mount
  default IOException mountFailure(String program, String output) throws IOException {
    String message =
        "%s cannot mount the snapshot: %s"
            .formatted(program, output.strip().lines().findFirst().orElse("no message"));
    List<String> noFuse =
        List.of(
            "Permission denied",
            "not permitted",
            "privilege",
            "/dev/fuse",
            "modprobe",
            "fusermount");
    if (noFuse.stream().anyMatch(output::contains)) {
      throw ApiException.usage(message, mountFix());
    }
    return new IOException(message);
  }

  /// What to do if a mount is not permitted.
  String mountFix() throws IOException;
}
