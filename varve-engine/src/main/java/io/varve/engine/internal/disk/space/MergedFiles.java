// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.space;

import io.varve.engine.catalog.JobRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.ffi.FileStat;
import io.varve.image.storage.OtherReaders;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;

/// Records in a job the inodes of the files that it merges under readers, so that space which is
/// still held can be attributed to it. No other operation deletes a layer that has a reader.
public final class MergedFiles {
  private static final String KEY = "read-inodes";

  private MergedFiles() {}

  /// Returns the arguments to save, or nothing if no other process reads these layers.
  public static Optional<Args> record(Args args, PoolDirectory poolDir, List<LayerRow> layers)
      throws IOException {
    List<Long> inodes = new ArrayList<>(inodes(args));
    int before = inodes.size();
    for (LayerRow layer : layers) {
      Path file = poolDir.file(layer);
      if (Files.exists(file) && OtherReaders.any(file)) {
        inodes.add(FileStat.of(file).inode());
      }
    }
    return inodes.size() == before
        ? Optional.empty()
        : Optional.of(args.withList(KEY, inodes.stream().distinct().toList()));
  }

  /// The job that last merged each inode. One file survives each merge, and a later one may delete
  /// it.
  static Map<Long, UUID> lastJobs(List<JobRow> jobs) {
    Map<Long, UUID> last = new HashMap<>();
    jobs.stream()
        .sorted(
            Comparator.comparingLong(
                job -> job.state().ended() ? job.endedMillis() : Long.MAX_VALUE))
        .forEachOrdered(
            job -> inodes(Args.decode(job.args())).forEach(inode -> last.put(inode, job.id())));
    return last;
  }

  /// True if the job has merged or replaced a file under a reader.
  public static boolean any(JobRow job) {
    return !inodes(Args.decode(job.args())).isEmpty();
  }

  private static List<Long> inodes(Args args) {
    return args.textOrNull(KEY) == null
        ? List.of()
        : args.list(KEY).stream().map(Long::valueOf).toList();
  }
}
