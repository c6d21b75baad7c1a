// SPDX-License-Identifier: Apache-2.0

import io.varve.catalog.SqliteCatalog;
import io.varve.engine.DiskAddress;
import io.varve.engine.DiskSession;
import io.varve.engine.EngineConfig;
import io.varve.engine.Varve;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.JobRow;
import io.varve.engine.internal.store.metadata.MetadataLogs;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.JobState;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.SnapshotKindChoice;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.SplittableRandom;
import java.util.UUID;
import java.util.stream.IntStream;

/// Makes the pools that `bench/family` measures. Each has a home of its own.
///
/// - `snapshots FOLDER COUNT`: one disk, some 4 KiB written before each snapshot. Prints how long
///   the last ones take, and by turns with them the first ones of new disks in another pool.
/// - `clones FOLDER COUNT`: fast clones of one snapshot, one in four written to.
/// - `jobs FOLDER COUNT`: ended jobs of the family of disk `d`, which is made.
final class FamilyBench {
  private static final long SIZE = 10L << 30;
  private static final int BLOCK = 4096;
  private static final int SAMPLE = 50;

  private FamilyBench() {}

  public static void main(String[] words) throws IOException {
    Path folder = Path.of(words[1]);
    int count = Integer.parseInt(words[2]);
    Path home = Files.createDirectories(folder.resolve("home"));
    EngineConfig config = EngineConfig.of(home, SqliteCatalog.open(home.resolve("catalog.db")));
    try (Varve varve = Varve.open(config)) {
      varve.pools().create(PoolSpec.virtual("p", folder.resolve("pool")));
      varve.disks().create("p", "d", DiskSpec.of(SIZE));
      SplittableRandom random = new SplittableRandom(7);
      DiskAddress disk = DiskAddress.disk("p", "d");
      switch (words[0]) {
        case "snapshots" -> snapshots(varve, folder, disk, count, random);
        case "clones" -> clones(varve, disk, count, random);
        case "jobs" -> jobs(config, varve, disk, count);
        default -> throw new IllegalArgumentException(words[0]);
      }
    }
  }

  private static void snapshots(
      Varve varve, Path folder, DiskAddress disk, int count, SplittableRandom random) {
    varve.pools().create(PoolSpec.virtual("q", folder.resolve("others")));
    long[] first = new long[SAMPLE];
    long[] last = new long[SAMPLE];
    for (int i = 0; i < count; i++) {
      int sample = i - (count - SAMPLE);
      if (sample >= 0) {
        varve.disks().create("q", "new" + i, DiskSpec.of(SIZE));
        first[sample] = snapshot(varve, DiskAddress.disk("q", "new" + i), 1, random);
      }
      long time = snapshot(varve, disk, i + 1, random);
      if (sample >= 0) {
        last[sample] = time;
      }
    }
    write(varve, disk, 4, random);
    System.out.printf(
        "snapshot: number 1 %.2f ms, the last %d of %d %.2f ms, ratio %.2f (medians)%n",
        median(first), SAMPLE, count, median(last), median(last) / median(first));
  }

  /// Nanoseconds that it takes.
  private static long snapshot(Varve varve, DiskAddress disk, int number, SplittableRandom random) {
    write(varve, disk, 4, random);
    long start = System.nanoTime();
    varve.snapshots().create(disk, "s" + number, SnapshotKindChoice.STORAGE);
    return System.nanoTime() - start;
  }

  private static double median(long[] nanos) {
    long[] sorted = nanos.clone();
    Arrays.sort(sorted);
    return sorted[sorted.length / 2] / 1e6;
  }

  private static void clones(Varve varve, DiskAddress disk, int count, SplittableRandom random) {
    write(varve, disk, 1000, random);
    varve.snapshots().create(disk, "s", SnapshotKindChoice.STORAGE);
    List<String> names = IntStream.range(0, count).mapToObj(i -> "clone-" + i).toList();
    varve.clones().fast(disk.at("s"), names);
    for (int i = 0; i < count; i += 4) {
      write(varve, DiskAddress.disk("p", names.get(i)), 8, random);
    }
  }

  private static void jobs(EngineConfig config, Varve varve, DiskAddress disk, int count) {
    for (int i = 1; i <= 40; i++) {
      snapshot(varve, disk, i, new SplittableRandom(i));
    }
    UUID id = varve.disks().show(disk).id();
    MetadataLogs.context(config)
        .write(tx -> {
          DiskRow row = tx.disk(id).orElseThrow();
          for (int i = 0; i < count; i++) {
            String args = "layers=" + new UUID(1, i) + "\nclones=false\n";
            tx.insert(
                JobRow.queued(new UUID(2, i), row.pool(), row.family(), "merge", "d@old", args, i)
                    .withState(JobState.DONE, null)
                    .withTimes(i, i + 1));
          }
        });
  }

  private static void write(Varve varve, DiskAddress disk, int blocks, SplittableRandom random) {
    try (DiskSession session = varve.data().open(disk, true)) {
      for (int i = 0; i < blocks; i++) {
        byte[] bytes = new byte[BLOCK];
        random.nextBytes(bytes);
        session.write(random.nextLong(SIZE / BLOCK) * BLOCK, ByteBuffer.wrap(bytes));
      }
      session.flush();
    }
  }
}
