// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import io.varve.engine.ProblemCode;
import io.varve.engine.StoreException;
import java.io.IOException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.EnumSet;
import java.util.Map;
import java.util.Objects;
import java.util.Set;

/// The numeric owner and group of a file, and its mode. Asking for names would query the host's
/// user directory each time.
public record Ownership(int user, int group, Set<PosixFilePermission> mode) {
  private static final int ROOT = 0;
  private static final String USER = "uid";
  private static final String GROUP = "gid";
  private static final String MODE = "mode";

  /// Without the sticky bit, which would keep other users from emptying the folder.
  private static final int FOLDER_BITS = 02777;

  private static final Set<PosixFilePermission> SHARED =
      EnumSet.of(
          PosixFilePermission.GROUP_READ,
          PosixFilePermission.GROUP_WRITE,
          PosixFilePermission.OTHERS_READ,
          PosixFilePermission.OTHERS_WRITE);

  public static Ownership of(Path file) throws IOException {
    Map<String, Object> found = Files.readAttributes(file, "unix:" + String.join(",", USER, GROUP));
    return new Ownership(
        number(found, USER), number(found, GROUP), Files.getPosixFilePermissions(file));
  }

  private static int number(Map<String, Object> found, String name) {
    return (int) Objects.requireNonNull(found.get(name));
  }

  /// The mode as `chmod` takes it, including the set-group-ID bit.
  public static int bits(Path file) throws IOException {
    return (int) Files.getAttribute(file, "unix:" + MODE) & 07777;
  }

  /// Converts the low nine bits of a mode.
  public static Set<PosixFilePermission> permissions(int bits) {
    StringBuilder text = new StringBuilder();
    for (int i = 0; i < 9; i++) {
      text.append((bits & (0400 >> i)) == 0 ? '-' : "rwx".charAt(i % 3));
    }
    return PosixFilePermissions.fromString(text.toString());
  }

  /// True if this process runs as root.
  public static boolean isPrivileged() throws IOException {
    return of(Path.of("/proc/self")).user == ROOT;
  }

  /// Creates a folder of a pool if it is missing. It is shared like its parent, and anyone who can
  /// enter the parent can traverse it.
  public static void ensureSubfolder(Path folder) throws IOException {
    if (!Files.isDirectory(folder)) {
      Path parent = LayerFiles.folderOf(folder);
      int wanted = 0755 | (bits(parent) & FOLDER_BITS);
      if (bits(Files.createDirectories(folder)) != wanted) {
        Files.setAttribute(folder, "unix:" + MODE, wanted);
      }
      of(parent).giveOwnerTo(folder);
    }
  }

  /// Shares a new metadata file like its folder: it gets the owner, the group, and the read and
  /// write permissions of group and others. [PoolAccess] is for guest data.
  public static void share(Path folder, Path made) throws IOException {
    Ownership like = of(folder);
    Ownership now = of(made);
    Set<PosixFilePermission> mode = EnumSet.copyOf(now.mode);
    like.mode.stream().filter(SHARED::contains).forEach(mode::add);
    like.giveTo(made, now, mode);
  }

  /// Creates a folder with the owner, group and mode of another one, including its set-group-ID
  /// bit.
  public static void createFolder(Path folder, Path like) throws IOException {
    Files.createDirectory(folder);
    String names = "unix:" + String.join(",", USER, GROUP, MODE);
    Map<String, Object> wanted = Files.readAttributes(like, names);
    if (!wanted.equals(Files.readAttributes(folder, names))) {
      Files.setAttribute(folder, "unix:" + MODE, number(wanted, MODE) & FOLDER_BITS);
      of(like).giveOwnerTo(folder);
    }
  }

  /// Gives `temporary` the owner, group and mode of the file that it replaces. If there is none,
  /// shares it like their folder.
  public static void inherit(Path replaced, Path temporary) throws IOException {
    if (Files.exists(replaced)) {
      of(replaced).giveTo(temporary);
    } else {
      share(replaced.toAbsolutePath().resolveSibling("."), temporary);
    }
  }

  /// Gives a new file this owner, group and mode, plus write permission for the owner.
  public void giveTo(Path file) throws IOException {
    Set<PosixFilePermission> all = EnumSet.of(PosixFilePermission.OWNER_WRITE);
    all.addAll(mode);
    giveTo(file, of(file), all);
  }

  /// Gives a new file this owner and group.
  public void giveOwnerTo(Path file) throws IOException {
    Ownership now = of(file);
    giveTo(file, now, now.mode);
  }

  /// Gives a new private file this owner, group and mode, as far as its creator is permitted to.
  void offerTo(Path file) throws IOException {
    Ownership now = of(file);
    boolean wrongGroup = false;
    if (now.group != group) {
      change(file, GROUP, group, false);
      // Any other creator outside the group has an ACL entry, and the group bits are its mask.
      wrongGroup = now.user == user && of(file).group != group;
    }
    if (!wrongGroup && !now.mode.equals(mode)) {
      Files.setPosixFilePermissions(file, mode);
    }
    if (now.user != user) {
      change(file, USER, user, false);
    }
  }

  private void giveTo(Path file, Ownership now, Set<PosixFilePermission> newMode)
      throws IOException {
    if (now.group != group) {
      // A user who is neither the owner nor in the group writes by an ACL, which the folder passes
      // on to new files.
      boolean needed = isWritableByGroup() && (now.user == user || now.user == ROOT);
      change(file, GROUP, group, needed && !isWritableByAll());
    }
    if (!newMode.equals(now.mode)) {
      Files.setPosixFilePermissions(file, newMode);
    }
    if (now.user != user) {
      change(file, USER, user, user != ROOT && !isWritableByGroup() && !isWritableByAll());
    }
  }

  boolean isWritableByGroup() {
    return mode.contains(PosixFilePermission.GROUP_WRITE);
  }

  boolean isWritableByAll() {
    return mode.contains(PosixFilePermission.OTHERS_WRITE);
  }

  /// Only root may give a file away, so the users of a shared pool rely on its mode instead.
  ///
  /// @param needed whether that user or group could not write to the file otherwise
  private static void change(Path file, String attribute, int id, boolean needed)
      throws IOException {
    try {
      Files.setAttribute(file, "unix:" + attribute, id);
    } catch (NoSuchFileException e) {
      throw e;
    } catch (FileSystemException e) {
      if (needed) {
        throw new StoreException(
            ProblemCode.READ_ONLY,
            "%s cannot be given to %s %d, which could not write to it otherwise: %s"
                .formatted(file, attribute, id, e.getReason()),
            "Run Varve as the owner of the disk's files and in their group, or as root with"
                + " CAP_CHOWN (on NFS, with no_root_squash).",
            e);
      }
    }
  }
}
