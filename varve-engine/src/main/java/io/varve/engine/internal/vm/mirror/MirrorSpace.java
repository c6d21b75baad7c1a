// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.mirror;

import io.varve.engine.ProblemCode;
import io.varve.engine.StoreException;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.store.lifecycle.ScheduleRow;
import io.varve.engine.internal.store.lifecycle.ScheduleRule;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.FreeSpaceGuard;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.vm.VmBackup;
import io.varve.image.op.Progress;
import java.io.File;
import java.io.IOException;
import java.util.Optional;
import java.util.UUID;

/// The space that the mirrors of a VM may take. The guests' images may be on the same file system,
/// so a pull stays below the limit at which schedules stop, and leaves the pool's reserve.
///
/// @param stopAt the limit of the VM's schedule in percent; 100 for none
record MirrorSpace(Context context, String vm, PoolDirectory poolDir, int stopAt) {
  private static final long MIB = 1 << 20;

  /// Stays free even without a reserve.
  private static final long LEAST_FREE = 16 * MIB;

  private static final long MAX_CHECK_INTERVAL = 64 * MIB;

  static MirrorSpace of(Context context, VmCatalog catalog, String vm, PoolDirectory poolDir)
      throws IOException {
    UUID pool = poolDir.row().id();
    Optional<String> rule =
        catalog
            .schedule(vm)
            .or(() ->
                context.read(tx -> ScheduleRow.ROWS.in(tx, pool).get(pool)).map(ScheduleRow::rule));
    int stopAt;
    try {
      stopAt =
          rule.map(text -> ScheduleRule.parse(text, ScheduleSubject.vm(vm)).stopAt())
              .orElse(Schedule.USUAL_STOP);
    } catch (IllegalArgumentException e) {
      context.warn(
          "the default limit applies to the mirrors of VM '%s'".formatted(vm), Problems.of(e));
      stopAt = Schedule.USUAL_STOP;
    }
    return new MirrorSpace(context, vm, poolDir, stopAt);
  }

  private FreeSpaceGuard reserve() {
    FreeSpaceGuard now = FreeSpaceGuard.in(context, poolDir.folder());
    return new FreeSpaceGuard(now.folder(), now.free(), Math.max(LEAST_FREE, now.kept()));
  }

  /// The bytes that must stay free. Schedules round the percentage up, as `df` does.
  long keepFree() {
    File folder = poolDir.folder().toFile();
    long capacity = folder.getTotalSpace() - folder.getFreeSpace() + folder.getUsableSpace();
    return Math.max(reserve().kept(), stopAt < 100 ? capacity / 100 * (101 - stopAt) : 0);
  }

  VmBackup.Pool forScratch() {
    return new VmBackup.Pool(poolDir.folder(), keepFree(), context.config().reserve());
  }

  /// Negative above the limit.
  long available() {
    return reserve().free() - keepFree();
  }

  /// What is available without the schedule's limit.
  long usable() {
    return reserve().usable();
  }

  /// The failure of a read that has run out of space, although the mirrors alone would fit.
  StoreException readShortage() {
    return shortage(
        "the data that the guest overwrites during a read needs space too", Long.MAX_VALUE);
  }

  /// Refuses a pull that would add too much.
  void require(long needed) {
    if (needed > available()) {
      throw shortage("its mirrors need about " + FreeSpaceGuard.formatBytes(needed), needed);
    }
  }

  /// Ends a copy at the limit.
  Progress watch(Progress progress) {
    long[] next = new long[1];
    return (done, total) -> {
      progress.advance(done, total);
      if (done >= next[0]) {
        long available = available();
        // The next check follows a mebibyte later at the earliest.
        if (available < MIB) {
          throw shortage("the changes of its disks do not fit", MIB);
        }
        next[0] = done + Math.clamp(available / 2, MIB, MAX_CHECK_INTERVAL);
      }
    };
  }

  private StoreException shortage(String what, long needed) {
    boolean scheduled = Problems.guard(() -> new VmCatalog(context).hasSchedule(vm));
    boolean limited = keepFree() > reserve().kept();
    String alternative =
        limited && needed <= usable()
            ? "let them use the space that stops other schedules: varve schedule set vm:%s%s --stop-at 100%%"
                .formatted(vm, scheduled ? "" : " --keep 7d")
            : "exclude a disk, or end the protection: varve vm protect %s --off".formatted(vm);
    return new StoreException(
        ProblemCode.NO_SPACE,
        "pool '%s' has too little free space for VM '%s': %s, and %s"
            .formatted(
                poolDir.row().name(),
                vm,
                what,
                limited
                    ? "the file system must stay below %d%%".formatted(stopAt)
                    : FreeSpaceGuard.formatBytes(keepFree()) + " must stay free"),
        "Free some space on its file system, or move the mirrors: varve vm move %1$s --pool OTHER. Backups to a repository need no mirrors with: varve vm protect %1$s --direct. Or %2$s"
            .formatted(vm, alternative));
  }
}
