// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.pool;

import java.io.IOException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermission;
import java.util.EnumSet;
import java.util.Map;
import java.util.Objects;
import java.util.Set;

/// The owner and group of a file by number, and what its mode allows. For their names Java asks the
/// host's directory of users, each time.
///
/// @param mode as it was when it was looked at
public record Ownership(int user, int group, Set<PosixFilePermission> mode) {
  private static final String USER = "uid";
  private static final String GROUP = "gid";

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

  /// What files and folders get that are new in a folder which several users may share: its owner
  /// and group, and the permissions of group and others to read and write.
  public static void share(Path folder, Path made) throws IOException {
    Ownership like = of(folder);
    Ownership now = of(made);
    Set<PosixFilePermission> mode = EnumSet.copyOf(now.mode);
    like.mode.stream().filter(SHARED::contains).forEach(mode::add);
    like.giveTo(made, now, mode);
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

  /// Gives a new file the same owner, group and mode; it can always be written by its owner.
  public void giveTo(Path file) throws IOException {
    Set<PosixFilePermission> all = EnumSet.of(PosixFilePermission.OWNER_WRITE);
    all.addAll(mode);
    giveTo(file, of(file), all);
  }

  /// Gives a new file the same owner and group.
  public void giveOwnerTo(Path file) throws IOException {
    Ownership now = of(file);
    giveTo(file, now, now.mode);
  }

  private void giveTo(Path file, Ownership now, Set<PosixFilePermission> newMode)
      throws IOException {
    if (!newMode.equals(now.mode)) {
      Files.setPosixFilePermissions(file, newMode);
    }
    try {
      if (now.group != group) {
        Files.setAttribute(file, "unix:" + GROUP, group);
      }
      if (now.user != user) {
        Files.setAttribute(file, "unix:" + USER, user);
      }
    } catch (FileSystemException _) {
      // Only root may give files away.
    }
  }
}
