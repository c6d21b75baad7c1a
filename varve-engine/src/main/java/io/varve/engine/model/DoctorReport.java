// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

import java.nio.file.Path;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// The result of checking a pool.
///
/// @param layers the number of files checked
/// @param ailments the problems found
public record DoctorReport(String pool, int layers, List<Ailment> ailments) {

  /// One problem.
  ///
  /// @param file the affected file, or null
  /// @param problem what is wrong
  /// @param repair the automatic repair; null if none is safe
  /// @param cure the manual fix; empty if there is an automatic repair
  /// @param mended true if it was repaired
  public record Ailment(
      Kind kind,
      @Nullable Path file,
      String problem,
      @Nullable String repair,
      String cure,
      boolean mended) {}

  /// Stable, machine-readable problem types.
  public enum Kind {
    /// The directory contains layers, but `varve-pool.json` is missing.
    POOL_FILE,
    /// An interrupted operation has not been completed or rolled back yet.
    JOURNAL,
    /// An incomplete file that belongs to no operation in progress.
    UNFINISHED,
    /// A file that is not a layer.
    STRAY_FILE,
    /// An image created by another tool.
    FOREIGN_LAYER,
    /// A layer whose file name does not match its ID.
    WRONG_NAME,
    /// A second file with the identity of another one.
    COPY,
    /// A layer whose backing file name disagrees with the parent in its identity.
    WRONG_BASE,
    /// A file that the metadata lists is missing.
    MISSING_LAYER,
    /// A layer whose backing file is missing.
    MISSING_BASE,
    /// Layers whose backing files form a cycle.
    CYCLE,
    /// A file that cannot be read in its expected format.
    UNREADABLE,
    /// An image that is marked corrupt, or has a damaged index.
    CORRUPT,
    /// Leaked clusters, which have a refcount but no reference.
    LEAKS,
    /// An image with the dirty bit set, whose refcounts may be stale.
    DIRTY,
    /// The size in the metadata differs from that of the image.
    WRONG_SIZE,
    /// A frozen file that can be written, or an active one that cannot.
    WRONG_MODE,
    /// The metadata disagrees with the files.
    CATALOG_BEHIND,
    /// A chain index file that is incomplete or belongs to no family.
    STALE_INDEX,
    /// A retired layer that nothing reads any more.
    UNREAD,
    /// A chain that exceeds the pool's soft depth. The disk still works.
    DEEP_CHAIN,
    /// A frozen layer that a program writes to, or has written to since it was frozen.
    FROZEN_WRITTEN,
    /// The pool's metadata log is missing or damaged.
    BOOKS,
    /// A snapshot that a command took to read a disk in use, or a job for a merge, and did not
    /// delete.
    LEFT_SNAPSHOT,
    /// A disk that a VM is waiting for, or whose unflushed writes are not replayed yet.
    AWAITS_SERVER,
    /// The definition or managed save of a VM names a frozen or missing layer, or cannot be read.
    VM_DEFINITION,
    /// A frozen layer or a file of a VM state does not match its checksums.
    CHECKSUM,
    /// Varve's libvirt hook is missing, outdated or not executable.
    LIBVIRT_HOOK,
    /// A VM with a disk in a shared pool has libvirt's autostart enabled.
    AUTOSTART,
    /// Every local user can read a file with guest data.
    EXPOSED,
    /// The name of a pool's block device may lead to another volume.
    DEVICE_NAME,
    /// The files of a disk are of different ages, as after an incomplete restore.
    MIXED_FILES
  }

  /// The number of remaining problems that [DoctorSpec#fix()] would repair.
  public long mendable() {
    return ailments.stream().filter(a -> !a.mended && a.repair != null).count();
  }

  /// The number of remaining problems that need a manual fix.
  public long forPeople() {
    return ailments.stream().filter(a -> !a.mended && a.repair == null).count();
  }
}
