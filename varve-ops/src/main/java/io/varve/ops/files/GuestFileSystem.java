// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import io.varve.api.ApiException;
import io.varve.api.files.GuestVolume;
import io.varve.api.files.JournalState;
import io.varve.engine.DiskAddress;
import io.varve.engine.Varve;
import io.varve.ops.io.Folders;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;

/// One file system of a snapshot, open for reading. The snapshot is never modified. Not
/// thread-safe; several instances may be open at once.
///
/// Paths are absolute within the file system. A request that cannot work as given throws
/// [ApiException].
public final class GuestFileSystem implements Closeable {
  private final VolumeOpener opener;
  private final VolumeOpener.Opened opened;

  private GuestFileSystem(VolumeOpener opener, VolumeOpener.Opened opened) {
    this.opener = opener;
    this.opened = opened;
  }

  /// Finds the volume and replays its journal on a scratch overlay. For XFS and LVM this boots a
  /// libguestfs appliance, which takes seconds.
  ///
  /// @param environment provides `PATH` and `LIBGUESTFS_BACKEND_SETTINGS`
  public static GuestFileSystem open(
      Varve varve, DiskAddress snapshot, VolumeChoice choice, Map<String, String> environment)
      throws IOException {
    return open(SnapshotWindow.open(varve, snapshot), snapshot, choice, environment);
  }

  /// @param window closed with the file system
  /// @param snapshot for messages
  static GuestFileSystem open(
      SnapshotWindow window,
      DiskAddress snapshot,
      VolumeChoice choice,
      Map<String, String> environment)
      throws IOException {
    VolumeOpener opener = new VolumeOpener(window, snapshot, environment);
    try {
      return new GuestFileSystem(opener, opener.open(choice));
    } catch (IOException | RuntimeException e) {
      try (opener) {
        throw e;
      }
    }
  }

  /// The volume that is open.
  public GuestVolume volume() {
    return opened.volume();
  }

  /// All partitions of the disk, and its logical volumes if LVM was started.
  public List<GuestVolume> volumes() {
    return opener.volumes();
  }

  public JournalState journal() {
    return opened.journal();
  }

  /// Describes what could not be read: an unreplayed journal, or a damaged partition table.
  public List<String> warnings() {
    return opener.warnings();
  }

  private GuestFile find(String path) throws IOException {
    requireAbsolute(path);
    try {
      return opened.files().find(path);
    } catch (ApiException e) {
      if (volumes().size() == 1) {
        throw e;
      }
      throw ApiException.usage(
          "%s, on volume %s".formatted(e.getMessage(), volume().describe()),
          "%s, or select a volume with `partition` or `volume`: %s"
              .formatted(e.problem().cure(), GuestVolume.describe(volumes())));
    }
  }

  /// Lists a directory. For any other file, returns its own entry.
  public List<GuestFile> list(String path) throws IOException {
    GuestFile found = find(path);
    return found.isFolder() ? opened.files().list(path) : List.of(found);
  }

  /// Copies a file, link or directory to a new path on the host. The target appears when the copy
  /// has ended.
  ///
  /// @return the guest paths of the devices, FIFOs and sockets, which are not copied
  /// @throws IOException naming each file that could not be copied; the target has all others
  public List<String> copy(String path, Path target) throws IOException {
    Path parent = requireNew(target);
    GuestFile source = find(path);
    if (!source.hasContent()) {
      throw ApiException.usage(
          "%s is a %s and has no content to copy".formatted(path, source.kind().word()),
          "specify a file, a symbolic link or a directory");
    }
    Path staging = Files.createTempDirectory(parent, ".varve-files");
    GuestFiles.Copy copy;
    try (Closeable _ = () -> Folders.delete(staging)) {
      copy = opened.files().copy(path, staging);
      if (copy.failures().isEmpty() || Files.exists(copy.file(), LinkOption.NOFOLLOW_LINKS)) {
        move(copy.file(), target);
      }
    }
    if (!copy.failures().isEmpty()) {
      throw new IOException(
          "the copy %s is incomplete: %s%s"
              .formatted(
                  target,
                  String.join("; ", copy.failures()),
                  copy.leftOut().isEmpty()
                      ? ""
                      : "; special files skipped: " + String.join(", ", copy.leftOut())));
    }
    return copy.leftOut();
  }

  /// Checks a guest path; callers may do so before they open the file system.
  public static void requireAbsolute(String path) {
    if (!path.startsWith("/")) {
      throw ApiException.usage(
          "'%s' is not an absolute path".formatted(path), "start the path with /");
    }
  }

  /// Checks the target of a copy and returns its directory; callers may do so before they open the
  /// file system.
  public static Path requireNew(Path target) {
    Path absolute = target.toAbsolutePath();
    Path parent = absolute.getParent();
    if (parent == null || Files.exists(absolute, LinkOption.NOFOLLOW_LINKS)) {
      throw ApiException.usage(absolute + " already exists", "specify a new path with `to`");
    }
    if (!Files.isDirectory(parent)) {
      throw ApiException.usage("no such directory: " + parent, "create it first");
    }
    return parent;
  }

  /// Linux moves a directory only for a user who may write to it.
  private static void move(Path from, Path to) throws IOException {
    if (Files.isDirectory(from, LinkOption.NOFOLLOW_LINKS)) {
      var mode = Files.getPosixFilePermissions(from);
      Files.setAttribute(from, "unix:mode", 0700);
      Files.setPosixFilePermissions(Files.move(from, to), mode);
    } else {
      Files.move(from, to);
    }
  }

  @Override
  public void close() throws IOException {
    opener.close();
  }
}
