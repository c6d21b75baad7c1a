// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import io.varve.engine.catalog.LayerRow;
import io.varve.engine.model.NodeRole;
import java.io.IOException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Restricts access to world-readable files, without locking out a user of the disks.
///
/// A VM's user is derived from the files, so this also holds for stopped and unregistered VMs: a
/// user who may write to a disk's active layer must be able to read its snapshots and their backing
/// files. If libvirt changes the owner of the active layer, it changes theirs too.
///
/// The caller holds the locks of the layers.
public final class Exposure {
  private static final int ROOT = 0;
  private static final int OWNER_ALL = 0700;
  private static final int OTHERS_SEARCH = 0001;

  private final PoolAccess pool;

  /// For each layer, the ownerships of the active layers that depend on it.
  private final Map<Path, Set<Ownership>> writers = new HashMap<>();

  /// @param layers whole families
  public Exposure(PoolDirectory poolDir, List<LayerRow> layers) throws IOException {
    pool = PoolAccess.of(poolDir);
    Map<Ownership, Set<UUID>> disks = new HashMap<>();
    for (LayerRow layer : layers) {
      if (layer.role() == NodeRole.ACTIVE && Files.exists(poolDir.file(layer))) {
        disks
            .computeIfAbsent(Ownership.of(poolDir.file(layer)), _ -> new HashSet<>())
            .add(layer.disk());
      }
    }
    disks.forEach((writer, own) -> {
      for (LayerRow layer : readBy(own, layers)) {
        writers.computeIfAbsent(poolDir.file(layer), _ -> new HashSet<>()).add(writer);
      }
    });
  }

  /// The layers of these disks, and their backing files.
  public static Set<LayerRow> readBy(Set<UUID> disks, List<LayerRow> layers) {
    Map<UUID, LayerRow> byId = new HashMap<>();
    layers.forEach(layer -> byId.put(layer.id(), layer));
    Set<LayerRow> read = new HashSet<>();
    for (LayerRow layer : layers) {
      LayerRow at = disks.contains(layer.disk()) ? layer : null;
      while (at != null && read.add(at)) {
        at = byId.get(at.parent());
      }
    }
    return read;
  }

  /// Closes the files of a newly adopted family, and warns about those that stay exposed.
  public static void closeAdopted(Context context, PoolDirectory poolDir, UUID family)
      throws IOException {
    List<LayerRow> layers = context.read(tx -> tx.layersOfFamily(family));
    Exposure exposure = new Exposure(poolDir, layers);
    for (LayerRow layer : layers) {
      Path file = poolDir.file(layer);
      if (!hasOpenMode(file)) {
        continue;
      }
      String left = "every user can still read " + file;
      try {
        Ownership closed = exposure.hasUnknownWriter(file) ? null : exposure.closed(file);
        if (closed != null) {
          apply(closed, file);
        } else if (isExposed(file)) {
          context.config().progress().warning(left + ", because its VM may depend on that");
        }
      } catch (FileSystemException e) {
        context.warn(left, e);
      }
    }
  }

  /// True for a regular file that any user can reach, and read or write.
  public static boolean isExposed(Path file) throws IOException {
    try {
      return hasOpenMode(file) && isReachable(LayerFiles.folderOf(file));
    } catch (NoSuchFileException _) {
      return false;
    }
  }

  /// True if any user can enter this directory.
  public static boolean isReachable(Path directory) throws IOException {
    for (Path at = directory.toRealPath(); at != null; at = at.getParent()) {
      if ((Ownership.bits(at) & OTHERS_SEARCH) == 0) {
        return false;
      }
    }
    return true;
  }

  private static boolean hasOpenMode(Path file) throws IOException {
    return Files.isRegularFile(file, LinkOption.NOFOLLOW_LINKS)
        && (Ownership.bits(file) & (PoolAccess.OTHERS_READ | PoolAccess.OTHERS_WRITE)) != 0;
  }

  /// True if the modes do not show who runs a VM on this file. Its active layer is then writable by
  /// all, or has group bits that do not come from the pool and may be the mask of an ACL.
  public boolean hasUnknownWriter(Path file) throws IOException {
    boolean keepsMask = (Ownership.bits(file) & PoolAccess.GROUP_WRITE) != 0;
    return writers.getOrDefault(file, Set.of()).stream()
        .anyMatch(writer ->
            writer.isWritableByAll()
                || (writer.isWritableByGroup() && !keepsMask && !isPoolGroup(writer)));
  }

  private boolean isPoolGroup(Ownership ownership) {
    return pool.groupBits() != 0 && ownership.group() == pool.group();
  }

  /// A private ownership that serves all users of the file; null if there is none.
  public @Nullable Ownership closed(Path file) throws IOException {
    Ownership now = Ownership.of(file);
    Set<Ownership> all = writers.getOrDefault(file, Set.of());
    Set<Integer> groups = new HashSet<>();
    Set<Integer> users = new HashSet<>();
    if (pool.groupBits() != 0) {
      groups.add(pool.group());
    }
    if (pool.groupBits() == 0 || now.user() == ROOT) {
      users.add(pool.user());
    }
    for (Ownership writer : all) {
      users.add(writer.user());
      if (writer.isWritableByGroup() && !writer.isWritableByAll()) {
        groups.add(writer.group());
      }
    }
    users.add(now.user());
    users.remove(ROOT);
    if (users.size() > 1 || groups.size() > 1) {
      return null;
    }
    int user = users.stream().findAny().orElse(ROOT);
    // An owner can change the file, so the user of one clone does not get a shared template.
    if (user != now.user()
        && user != pool.user()
        && all.stream().anyMatch(it -> it.user() != user)) {
      return null;
    }
    int mode = Ownership.bits(file);
    int groupBits = groups.isEmpty() ? 0 : PoolAccess.GROUP_READ | (mode & PoolAccess.GROUP_WRITE);
    return new Ownership(
        user,
        groups.stream().findAny().orElse(now.group()),
        Ownership.permissions((mode & OWNER_ALL) | groupBits));
  }

  /// The mode is changed last, so that no user loses access after a failure.
  public static void apply(Ownership closed, Path file) throws IOException {
    Fence.confirmHeld();
    Ownership now = Ownership.of(file);
    if (now.group() != closed.group()) {
      Files.setAttribute(file, "unix:gid", closed.group(), LinkOption.NOFOLLOW_LINKS);
    }
    if (now.user() != closed.user()) {
      Files.setAttribute(file, "unix:uid", closed.user(), LinkOption.NOFOLLOW_LINKS);
    }
    Fence.setMode(file, closed.mode());
  }
}
