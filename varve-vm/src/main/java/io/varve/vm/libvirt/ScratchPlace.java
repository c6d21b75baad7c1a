// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.file.FileSystemIds;
import io.varve.engine.vm.VmBackup;
import java.io.File;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/// Where QEMU stores the data that the guest overwrites during a [BackupJob] (ADR 76).
///
/// The guest's writes wait for that file, and fail with it. So it belongs on a file system that the
/// guest depends on anyway: that of one of its images, or the system drive. The scratch files of
/// all jobs there take at most half of its free space, which leaves the rest to thin images.
///
/// @param folder null for the pool's work folder
/// @param keepFree the bytes that must stay free on its file system
/// @param windows by device: how far the [BackupWatchdog] allocates ahead
/// @param hazard see [VmBackup.Scratch#hazard]. Such a place has no shared budget
record ScratchPlace(
    @Nullable Path folder, long keepFree, Map<String, Long> windows, @Nullable String hazard) {
  /// What the guest can overwrite between a shortage and the end of the job.
  static final long WINDOW = 1L << 30;

  private static final long MIB = 1 << 20;

  /// The windows of a job shrink to this share of the budget, so that other jobs fit too.
  private static final int JOBS = 8;

  private static final long SMALLEST_WINDOW = 64 * MIB;
  private static final Set<String> IN_MEMORY = Set.of("tmpfs", "ramfs", "devtmpfs");

  /// @param durable false for a file system in memory, which is a last resort for images there
  private record Candidate(@Nullable Path folder, boolean durable, long keepFree, long budget) {}

  /// A share may refuse to create a file, or to change its owner.
  static final class UnusableException extends IOException {
    private static final long serialVersionUID = 1;

    UnusableException(IOException cause) {
      super(cause.getMessage(), cause);
    }
  }

  /// For disks that nothing writes to.
  static ScratchPlace unused(VmBackup.Pool pool) {
    return new ScratchPlace(null, pool.keepFree(), Map.of(), null);
  }

  /// Chooses the file system with the largest budget. If none suffices, it falls back to the pool.
  ///
  /// @param needs by device: the most that the guest can overwrite, up to [#WINDOW]
  /// @param unusable folders in which QEMU's user cannot be given a file
  static ScratchPlace choose(
      Definition live,
      Path runFolder,
      Map<String, Long> needs,
      VmBackup.Pool pool,
      Set<Path> unusable)
      throws IOException {
    long window = pool.mirrors() ? WINDOW : SMALLEST_WINDOW;
    long needed = needs.values().stream().mapToLong(need -> Math.min(need, window)).sum();
    Set<Path> folders = new LinkedHashSet<>(List.of(runFolder));
    List<Path> images = imageFolders(live);
    folders.addAll(images);
    folders.removeAll(unusable);
    Set<Optional<String>> seen = new HashSet<>();
    FileSystemIds ids = new FileSystemIds();
    Optional<String> poolId = ids.of(pool.folder().toString());
    List<Candidate> candidates = new ArrayList<>();
    for (Path folder : folders) {
      boolean inPool =
          pool.mirrors() && poolId.isPresent() && poolId.equals(ids.of(folder.toString()));
      boolean durable = !IN_MEMORY.contains(Files.getFileStore(folder).type());
      if ((inPool || Files.isWritable(folder))
          && (durable || images.contains(folder))
          && seen.add(ids.of(folder.toString()))) {
        File space = folder.toFile();
        long keepFree = inPool ? pool.keepFree() : pool.elsewhere().of(space.getTotalSpace());
        long free = space.getUsableSpace() + BackupWatchdog.allocatedBytes(runFolder, folder);
        long budget = Math.min(free / 2, free - keepFree);
        candidates.add(new Candidate(inPool ? null : folder, durable, keepFree, budget));
      }
    }
    Candidate best =
        candidates.stream()
            .filter(each -> each.budget >= needed)
            .max(Comparator.comparing(Candidate::durable).thenComparingLong(Candidate::budget))
            .orElse(null);
    if (best == null) {
      String hazard =
          "neither the file system of its images nor that of %s can spare %d MiB for scratch files"
              .formatted(runFolder.getParent(), Math.ceilDiv(needed, MIB));
      return new ScratchPlace(null, pool.keepFree(), needs, hazard);
    }
    long share = Math.max(SMALLEST_WINDOW, best.budget / JOBS / Math.max(1, needs.size()));
    Map<String, Long> windows = new HashMap<>(needs);
    windows.replaceAll((_, need) -> Math.min(need, share));
    return new ScratchPlace(best.folder, best.keepFree, windows, null);
  }

  private static List<Path> imageFolders(Definition definition) {
    return definition.disks().stream()
        .filter(DefinedDisk::writable)
        .flatMap(disk -> disk.file().stream())
        .filter(Files::isRegularFile)
        .map(file -> file.resolveSibling(""))
        .distinct()
        .toList();
  }

  /// The name of a scratch file outside the pool.
  ///
  /// @param job begins with the prefix of its owner
  static String fileName(String job, String device) {
    return "." + job + device + ".scratch";
  }

  /// Deletes the files that a crash of the host has left beside the images. The owner must have no
  /// job.
  static void deleteLeftovers(Definition definition, String prefix) throws IOException {
    for (Path folder : imageFolders(definition)) {
      if (Files.isReadable(folder)) {
        try (DirectoryStream<Path> files =
            Files.newDirectoryStream(folder, fileName(prefix, "*"))) {
          for (Path file : files) {
            Files.deleteIfExists(file);
          }
        }
      }
    }
  }

  VmBackup.Scratch summary() {
    return new VmBackup.Scratch(
        folder == null ? windows.values().stream().mapToLong(Long::longValue).sum() : 0, hazard);
  }
}
