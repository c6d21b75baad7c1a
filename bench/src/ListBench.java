// SPDX-License-Identifier: Apache-2.0

import com.sun.management.OperatingSystemMXBean;
import io.varve.catalog.SqliteCatalog;
import io.varve.engine.DiskAddress;
import io.varve.engine.EngineConfig;
import io.varve.engine.Varve;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.SnapshotKindChoice;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.SplittableRandom;
import java.util.stream.IntStream;

/// What a list of many disks with its accounts of space costs, for `bench/list`.
///
/// - `make FOLDER CLONES DISKS`: fast clones of one snapshot, one in four written to, and disks
///   that stand alone.
/// - `list FOLDER ROUNDS`: what `varve disk list` asks the engine for, first and again.
final class ListBench {
  private static final long SIZE = 10L << 30;
  private static final int BLOCK = 64 << 10;

  private ListBench() {}

  public static void main(String[] words) throws IOException {
    Path folder = Path.of(words[1]);
    Path home = Files.createDirectories(folder.resolve("home"));
    try (Varve varve =
        Varve.open(EngineConfig.of(home, SqliteCatalog.open(home.resolve("catalog.db"))))) {
      if (words[0].equals("make")) {
        make(varve, folder, Integer.parseInt(words[2]), Integer.parseInt(words[3]));
      } else {
        list(varve, Integer.parseInt(words[2]));
      }
    }
  }

  private static void make(Varve varve, Path folder, int clones, int disks) {
    varve.pools().create(PoolSpec.virtual("p", folder.resolve("pool")));
    varve.disks().create("p", "golden", DiskSpec.of(SIZE));
    SplittableRandom random = new SplittableRandom(7);
    write(varve, "golden", 1000, random);
    DiskAddress golden = DiskAddress.disk("p", "golden");
    varve.snapshots().create(golden, "s", SnapshotKindChoice.AUTO);
    List<String> names = IntStream.range(0, clones).mapToObj(i -> "clone-" + i).toList();
    varve.clones().fast(golden.at("s"), names);
    for (int i = 0; i < clones; i += 4) {
      write(varve, names.get(i), 8, random);
    }
    for (int i = 0; i < disks; i++) {
      varve.disks().create("p", "disk-" + i, DiskSpec.of(SIZE));
    }
  }

  private static void write(Varve varve, String disk, int blocks, SplittableRandom random) {
    byte[] bytes = new byte[BLOCK];
    random.nextBytes(bytes);
    for (int i = 0; i < blocks; i++) {
      long at = random.nextLong(SIZE / BLOCK) * BLOCK;
      varve
          .data()
          .write(DiskAddress.disk("p", disk), at, new ByteArrayInputStream(bytes), bytes.length);
    }
  }

  private static void list(Varve varve, int rounds) {
    double[] views = new double[rounds];
    double[] accounts = new double[rounds];
    int count = 0;
    long cpu = 0;
    for (int i = 0; i < rounds; i++) {
      cpu = i == 1 ? cpuTime() : cpu;
      long start = System.nanoTime();
      count = varve.disks().list("p").size();
      long between = System.nanoTime();
      varve.space().pool("p");
      views[i] = (between - start) / 1e6;
      accounts[i] = (System.nanoTime() - between) / 1e6;
    }
    System.out.printf(
        "%d disks: first %.0f ms views, %.0f ms accounts; later, medians of %d: %.0f and %.0f ms,"
            + " %.0f ms of processor time together%n",
        count,
        views[0],
        accounts[0],
        rounds - 1,
        later(views),
        later(accounts),
        (cpuTime() - cpu) / 1e6 / (rounds - 1));
  }

  private static long cpuTime() {
    return ManagementFactory.getPlatformMXBean(OperatingSystemMXBean.class).getProcessCpuTime();
  }

  private static double later(double[] times) {
    double[] rest = Arrays.copyOfRange(times, 1, times.length);
    Arrays.sort(rest);
    return rest[rest.length / 2];
  }
}
