// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import io.varve.engine.ProblemCode;
import io.varve.engine.StoreException;
import java.io.IOException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.Path;

/// Who may read the guest data of a pool: the owner of its directory, and the directory's group if
/// that shares the pool. The umask has no effect.
///
/// @param groupBits the group's part of a new file's mode; 0 unless it shares the pool
public record PoolAccess(int user, int group, int groupBits) {
  public static final int GROUP_READ = 0040;
  public static final int GROUP_WRITE = 0020;
  public static final int GROUP_ALL = 0070;
  public static final int OTHERS_READ = 0004;
  public static final int OTHERS_WRITE = 0002;
  private static final int PRIVATE = 0600;
  private static final int SET_GROUP_ID = 02000;

  public static PoolAccess of(PoolDirectory poolDir) throws IOException {
    Path layers = Files.isDirectory(poolDir.folder()) ? poolDir.folder() : poolDir.root();
    Ownership folder = Ownership.of(layers);
    int bits = groupBits(layers);
    return bits != 0
        ? new PoolAccess(folder.user(), folder.group(), bits)
        : ofRoot(poolDir, folder);
  }

  private static PoolAccess ofRoot(PoolDirectory poolDir, Ownership folder) throws IOException {
    int bits = groupBits(poolDir.root());
    int group = bits == 0 ? folder.group() : Ownership.of(poolDir.root()).group();
    return new PoolAccess(folder.user(), group, bits);
  }

  /// A group shares a directory that is set-group-ID, or that gives it more than other users.
  static int groupBits(Path directory) throws IOException {
    int mode = Ownership.bits(directory);
    int bits = mode & (GROUP_READ | GROUP_WRITE);
    return (mode & SET_GROUP_ID) != 0 || (bits & ~(mode << 3)) != 0 ? bits : 0;
  }

  /// Opens a new private file to the pool's users.
  public void grant(Path file) throws IOException {
    new Ownership(user, group, Ownership.permissions(PRIVATE | groupBits)).offerTo(file);
  }

  /// The ownership of a new file for the VM that writes to `active`. That VM has write permission,
  /// so it cannot depend on a read permission for all users, which is dropped.
  public Ownership successorOf(Path active) throws IOException {
    Ownership old = Ownership.of(active);
    int mode = Ownership.bits(active);
    if ((mode & (OTHERS_READ | OTHERS_WRITE)) != OTHERS_READ) {
      return old;
    }
    boolean groupWrites = (mode & GROUP_WRITE) != 0;
    return new Ownership(
        old.user(),
        groupWrites || groupBits == 0 ? old.group() : group,
        Ownership.permissions(PRIVATE | (groupWrites ? mode & GROUP_ALL : groupBits)));
  }

  /// Refuses a layer that this user can write through its group but could not freeze, because only
  /// the owner may change a mode. The file system decides, since NFS may map users.
  public static void requireFreezable(Path layer) throws IOException {
    int mode = Ownership.bits(layer);
    if ((mode & GROUP_WRITE) != 0) {
      try {
        Fence.setMode(layer, Ownership.permissions(mode));
      } catch (FileSystemException e) {
        throw new StoreException(
            ProblemCode.READ_ONLY,
            layer + " cannot be made read-only: " + e.getReason(),
            "Run the command as the owner of that file, or as root.",
            e);
      }
    }
  }
}
