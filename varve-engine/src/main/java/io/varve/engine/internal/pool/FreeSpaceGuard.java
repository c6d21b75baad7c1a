// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.pool;

import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import io.varve.engine.StoreException;
import io.varve.engine.model.StoreReserve;
import io.varve.image.op.Progress;
import io.varve.image.storage.StoreProbe;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/// What a store has room for: long work asks before it begins, and leaves some to the VMs that
/// write to their disks meanwhile.
///
/// @param folder in the store
/// @param free bytes
/// @param kept of them for VMs
public record FreeSpaceGuard(Path folder, long free, long kept) {
  private static final long MIB = 1 << 20;
  private static final long MOST_BETWEEN_LOOKS = 64 * MIB;

  /// What a new disk, snapshot or clone finds free: this, or a quarter of a small store.
  private static final long FOR_A_LAYER = 16 * MIB;

  public static FreeSpaceGuard in(Context context, Path folder) {
    long total = folder.toFile().getTotalSpace();
    // Some file systems do not tell.
    return total == 0
        ? new FreeSpaceGuard(folder, Long.MAX_VALUE, 0)
        : new FreeSpaceGuard(
            folder, folder.toFile().getUsableSpace(), reserve(context, folder).of(total));
  }

  /// Refuses a new disk, snapshot or clone on a store that is all but full. It is small itself. But
  /// the VM that wrote in place before takes new clusters from then on, and would soon stand still.
  public static void requireForLayer(Context context, PoolSite site) {
    Path folder = site.folder();
    long total = folder.toFile().getTotalSpace();
    if (!Files.isDirectory(folder) || reserve(context, folder).of(total) == 0) {
      return;
    }
    long needed = Math.min(FOR_A_LAYER, total / 4);
    long free = folder.toFile().getUsableSpace();
    if (free < needed) {
      FreeSpaceGuard room = new FreeSpaceGuard(folder, free, 0);
      throw new StoreException(
          ProblemCode.NO_SPACE,
          room.lack("a new layer", needed),
          room.cure(needed) + " Set VARVE_RESERVE=0 to create it anyway.");
    }
  }

  /// What the user set for this program counts before what the pool has.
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

  /// Bytes that may be taken.
  public long usable() {
    return Math.max(0, free - kept);
  }

  /// Refuses work for which there is no room.
  ///
  /// @param what for the message, such as `the copy`
  public void require(String what, long needed) {
    if (needed > usable()) {
      throw new StoreException(ProblemCode.NO_SPACE, lack(what, needed), cure(needed));
    }
  }

  /// What is missing, as a sentence.
  public String lack(String what, long needed) {
    return "%s needs %s, and %s has %s free%s"
        .formatted(
            what,
            words(needed),
            folder,
            words(free),
            kept == 0 ? "" : ", of which %s are reserved".formatted(words(Math.min(free, kept))));
  }

  /// Ends with no full stop where it becomes part of a message.
  public String cure(long needed) {
    String more =
        "Free some space there; 'varve pool collect "
            + PoolFile.nameAround(folder)
            + " --now' also frees deleted snapshots that are still recoverable.";
    return needed <= free ? more + " Set VARVE_RESERVE=0 to use the reserve." : more;
  }

  private static @Nullable Path rootOf(Path folder) {
    Path root = PoolFile.isIn(folder) ? folder : folder.getParent();
    if (root != null && root.endsWith(PoolSite.WORK) && !PoolFile.isIn(root)) {
      root = root.getParent();
    }
    return root != null && PoolFile.isIn(root) ? root : null;
  }

  /// Stops a long copy when others have taken the room for which it was begun.
  public static Progress watched(Context context, Path folder, Progress progress) {
    long[] next = new long[1];
    return (done, total) -> {
      progress.advance(done, total);
      if (done >= next[0]) {
        FreeSpaceGuard now = in(context, folder);
        if (now.free < now.kept) {
          now.require("the rest of the copy", now.free + 1);
        }
        next[0] = done + Math.clamp(now.usable() / 2, MIB, MOST_BETWEEN_LOOKS);
      }
    };
  }

  /// True if a merge needs no room because files can share their blocks there.
  public boolean shares() {
    try {
      return StoreProbe.probe(folder).reflink();
    } catch (IOException _) {
      return false;
    }
  }

  private static String words(long bytes) {
    if (bytes >= 10_240 * MIB) {
      return Math.ceilDiv(bytes, 1024 * MIB) + " GiB";
    }
    long tenths = bytes < 10 * MIB ? Math.ceilDiv(bytes * 10, MIB) : Math.ceilDiv(bytes, MIB) * 10;
    return tenths / 10 + (tenths % 10 == 0 ? "" : "." + tenths % 10) + " MiB";
  }
}
