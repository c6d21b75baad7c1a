// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import io.varve.engine.StoreException;
import io.varve.engine.model.StoreReserve;
import io.varve.image.op.Progress;
import io.varve.image.storage.internal.StoreProbe;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/// Checks for free space before long operations, and leaves a reserve for running VMs.
///
/// @param folder a directory on the file system
/// @param free the free bytes
/// @param kept the bytes reserved for VMs
public record FreeSpaceGuard(Path folder, long free, long kept) {
  private static final long MIB = 1 << 20;
  private static final long MAX_CHECK_INTERVAL = 64 * MIB;

  /// The free space required for a new layer, capped at a quarter of the file system.
  private static final long FOR_A_LAYER = 16 * MIB;

  /// What a memory image takes beyond the guest's RAM, such as video memory.
  private static final long FOR_DEVICE_STATE = 64 * MIB;

  public static FreeSpaceGuard in(Context context, Path folder) {
    long total = folder.toFile().getTotalSpace();
    // Some file systems do not report their size.
    return total == 0
        ? new FreeSpaceGuard(folder, Long.MAX_VALUE, 0)
        : new FreeSpaceGuard(
            folder, folder.toFile().getUsableSpace(), reserve(context, folder).of(total));
  }

  /// Refuses a new disk, snapshot or clone on a nearly full file system. The layer itself is small,
  /// but a VM that used to write in place would now allocate clusters, and soon be paused.
  public static void requireForLayer(Context context, PoolDirectory poolDir) {
    requireForLayer(context, poolDir.folder());
  }

  /// The same for the file system of a directory.
  public static void requireForLayer(Context context, Path folder) {
    long total = folder.toFile().getTotalSpace();
    if (!Files.isDirectory(folder) || reserve(context, folder).of(total) == 0) {
      return;
    }
    long needed = Math.min(FOR_A_LAYER, total / 4);
    long free = folder.toFile().getUsableSpace();
    if (free < needed) {
      FreeSpaceGuard space = new FreeSpaceGuard(folder, free, 0);
      throw new StoreException(
          ProblemCode.NO_SPACE,
          space.lack("a new layer", needed),
          space.cure(needed) + " Set VARVE_RESERVE=0 to create it anyway.");
    }
  }

  /// Refuses to save a guest's memory unless all of it fits. How much of it is zero is unknown.
  public void requireForMemory(String vm, long ram) {
    require("the memory of VM '" + vm + "'", ram + FOR_DEVICE_STATE);
  }

  /// The reserve configured for this process overrides the pool's.
  private static StoreReserve reserve(Context context, Path folder) {
    StoreReserve own = context.config().reserve();
    Path root = own.equals(StoreReserve.USUAL) ? rootOf(folder) : null;
    if (root != null) {
      try {
        return Objects.requireNonNullElse(PoolFile.read(root).reserve(), own);
      } catch (IOException | DamagedException _) {
        return own;
      }
    }
    return own;
  }

  /// True if only the reserve is left, or too little for a new layer. The states that reverts have
  /// replaced are not kept then.
  public boolean isShort() {
    return free < Math.max(kept, Math.min(FOR_A_LAYER, folder.toFile().getTotalSpace() / 4));
  }

  /// The free bytes beyond the reserve.
  public long usable() {
    return Math.max(0, free - kept);
  }

  /// True if an upper bound is so small that a closer estimate is not worth its reads.
  public boolean isNegligible(long bytes) {
    return bytes <= usable() / 100;
  }

  /// Refuses an operation that does not fit.
  ///
  /// @param what its name in the message, such as `the copy`
  public void require(String what, long needed) {
    if (needed > usable()) {
      throw new StoreException(ProblemCode.NO_SPACE, lack(what, needed), cure(needed));
    }
  }

  /// Describes the shortage.
  public String lack(String what, long needed) {
    return "%s needs %s, and %s has %s free%s"
        .formatted(
            what,
            formatBytes(needed),
            folder,
            formatBytes(free),
            kept == 0
                ? ""
                : ", of which %s are reserved".formatted(formatBytes(Math.min(free, kept))));
  }

  /// Describes how to get more space.
  public String cure(long needed) {
    String more =
        "Free some space there; 'varve pool collect "
            + PoolFile.nameAround(folder)
            + " --now' also frees what is kept to undo deletes and reverts.";
    return needed <= free ? more + " Set VARVE_RESERVE=0 to use the reserve." : more;
  }

  private static @Nullable Path rootOf(Path folder) {
    Path root = PoolFile.isIn(folder) ? folder : folder.getParent();
    if (root != null && root.endsWith(PoolDirectory.WORK) && !PoolFile.isIn(root)) {
      root = root.getParent();
    }
    return root != null && PoolFile.isIn(root) ? root : null;
  }

  /// Wraps a progress callback to abort a copy once free space falls below the reserve.
  public static Progress watched(Context context, Path folder, Progress progress) {
    long[] next = new long[1];
    return (done, total) -> {
      progress.advance(done, total);
      if (done >= next[0]) {
        FreeSpaceGuard now = in(context, folder);
        if (now.free < now.kept) {
          now.require("the rest of the copy", now.free + 1);
        }
        next[0] = done + Math.clamp(now.usable() / 2, MIB, MAX_CHECK_INTERVAL);
      }
    };
  }

  /// True if the file system supports reflinks, so that a merge needs no extra space.
  public boolean shares() {
    try {
      return StoreProbe.probe(folder).reflink();
    } catch (IOException _) {
      return false;
    }
  }

  public static String formatBytes(long bytes) {
    if (bytes >= 10_240 * MIB) {
      return Math.ceilDiv(bytes, 1024 * MIB) + " GiB";
    }
    long tenths = bytes < 10 * MIB ? Math.ceilDiv(bytes * 10, MIB) : Math.ceilDiv(bytes, MIB) * 10;
    return tenths / 10 + (tenths % 10 == 0 ? "" : "." + tenths % 10) + " MiB";
  }
}
