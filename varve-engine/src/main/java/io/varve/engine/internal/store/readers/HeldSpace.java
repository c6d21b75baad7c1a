// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.readers;

import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.RetainedLayers;
import io.varve.ffi.Errno;
import io.varve.ffi.FileStat;
import io.varve.ffi.SystemCallException;
import io.varve.image.process.Descriptor;
import io.varve.image.process.ProcessFiles;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/// Measures the deleted layers that processes still have open, and that therefore still take space.
///
/// The name in `/proc/PID/fd` only assigns a file to the pool. The link count decides whether it is
/// deleted, because [Fence#replace] makes a file that still has a name appear as `(deleted)`.
///
/// The result is a statistic. It must not decide whether a file may be changed or deleted.
public final class HeldSpace {
  private static final int BLOCK = 512;

  private final Map<Long, Long> bytesByInode = new HashMap<>();
  private final Map<Long, Set<Long>> processesByInode = new HashMap<>();
  private boolean complete = true;

  private HeldSpace() {}

  /// The allocated bytes that these processes hold, counting each file once. A process that cannot
  /// be inspected counts as 0; use [#scan] to detect that.
  public static long ofProcesses(PoolDirectory poolDir, Collection<Long> pids) throws IOException {
    return scan(poolDir, pids).bytes();
  }

  public static HeldSpace scan(PoolDirectory poolDir, Collection<Long> pids) throws IOException {
    HeldSpace held = new HeldSpace();
    if (poolDir.virtual()) {
      Path root = poolDir.root().toRealPath();
      List<Path> folders =
          List.of(root.resolve(PoolDirectory.LAYERS), root.resolve(PoolDirectory.WORK));
      ProcessFiles open = ProcessFiles.of(pids);
      held.complete = open.complete();
      open.descriptors().forEach(descriptor -> held.add(poolDir, folders, descriptor));
    }
    return held;
  }

  /// Scans every process that this user may inspect, and the files kept for other hosts.
  public static HeldSpace scanHost(PoolDirectory poolDir) throws IOException {
    HeldSpace held = scan(poolDir, ProcessFiles.processes());
    for (Path file : RetainedLayers.list(poolDir)) {
      held.addRetained(poolDir, file);
    }
    return held;
  }

  private void addRetained(PoolDirectory poolDir, Path file) throws IOException {
    try {
      FileStat stat = FileStat.of(file);
      if (RetainedLayers.names(poolDir, file) == 0) {
        bytesByInode.put(stat.inode(), stat.blocks() * BLOCK);
      }
    } catch (IOException e) {
      // Unless another host has just released it.
      if (Files.exists(file)) {
        throw e;
      }
    }
  }

  /// The allocated size of each deleted file.
  public Map<Long, Long> bytesByInode() {
    return Collections.unmodifiableMap(bytesByInode);
  }

  /// The processes that have this file of the pool open, whether it is deleted or not.
  public Set<Long> processes(long inode) {
    return processesByInode.getOrDefault(inode, Set.of());
  }

  /// True if a process that has a disk open holds deleted files, and lacks one of its layers.
  ///
  /// @param chain the files of the disk, its active layer first
  public boolean holdsFormerLayer(List<Path> chain) throws IOException {
    if (bytesByInode.isEmpty()) {
      return false;
    }
    Set<Long> holders = new HashSet<>();
    bytesByInode.keySet().forEach(inode -> holders.addAll(processes(inode)));
    try {
      holders.retainAll(processes(FileStat.of(chain.getFirst()).inode()));
      for (Path layer : chain) {
        if (!processes(FileStat.of(layer).inode()).containsAll(holders)) {
          return true;
        }
      }
    } catch (SystemCallException e) {
      // A job that has just deleted a layer refreshes the chain itself.
      if (e.errno() != Errno.ENOENT) {
        throw e;
      }
    }
    return false;
  }

  public long bytes() {
    return bytesByInode.values().stream().mapToLong(Long::longValue).sum();
  }

  /// The bytes that are held by the other processes that have this file open.
  public long bytesBeside(Path file) throws IOException {
    Set<Long> others = new HashSet<>(processes(FileStat.of(file).inode()));
    others.remove(ProcessFiles.SELF);
    return bytesByInode.entrySet().stream()
        .filter(each -> !Collections.disjoint(others, processes(each.getKey())))
        .mapToLong(Map.Entry::getValue)
        .sum();
  }

  public int files() {
    return bytesByInode.size();
  }

  /// False if a process could not be inspected, so that the figures are lower bounds.
  public boolean complete() {
    return complete;
  }

  private void add(PoolDirectory poolDir, List<Path> folders, Descriptor descriptor) {
    try {
      Path name = descriptor.name();
      if (folders.stream().anyMatch(name::startsWith)) {
        FileStat stat = FileStat.of(descriptor.path());
        processesByInode
            .computeIfAbsent(stat.inode(), _ -> new HashSet<>())
            .add(descriptor.process());
        if (stat.isRegularFile()
            && isDeleted(poolDir, descriptor.path(), String.valueOf(name.getFileName()))) {
          bytesByInode.put(stat.inode(), stat.blocks() * BLOCK);
        }
      }
    } catch (IOException e) {
      // Unless it has been closed in the meantime.
      complete &=
          e instanceof NoSuchFileException
              || (e instanceof SystemCallException call && call.errno() == Errno.ENOENT);
    }
  }

  /// NFS and FUSE keep a placeholder name for a deleted file while it is open.
  private static boolean isDeleted(PoolDirectory poolDir, Path descriptor, String name)
      throws IOException {
    int placeholders = name.startsWith(".nfs") || name.startsWith(".fuse_hidden") ? 1 : 0;
    return RetainedLayers.names(poolDir, descriptor) <= placeholders;
  }
}
