// SPDX-License-Identifier: Apache-2.0

import io.varve.img.Console;
import io.varve.img.QemuImg;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/// Commands of `qemu-img` run by a program in Java that lives on, as cloud platforms do, beside the
/// real program, which they would start for each. See `bench/warm`.
///
/// Arguments: the folder with `m.raw`, `q.qcow2` and `z.qcow2`, the real program, rounds.
final class WarmBench {
  private static final int WARM_UP = 3;

  private final Path folder;
  private final String real;

  private WarmBench(Path folder, String real) {
    this.folder = folder;
    this.real = real;
  }

  public static void main(String[] args) throws Exception {
    int rounds = Integer.parseInt(args[2]);
    Map<String, String> commands = new LinkedHashMap<>();
    commands.put("convert, raw to qcow2", "convert -f raw -O qcow2 m.raw o");
    commands.put("convert, qcow2 to raw", "convert -f qcow2 -O raw q.qcow2 o");
    commands.put("convert, qcow2 to qcow2", "convert -f qcow2 -O qcow2 q.qcow2 o");
    commands.put("convert, compressed qcow2 to raw", "convert -f qcow2 -O raw z.qcow2 o");
    commands.put("convert -c, zlib", "convert -c -f raw -O qcow2 m.raw o");
    commands.put("convert -c, zstd", "convert -c -f raw -O qcow2 -o compression_type=zstd m.raw o");
    commands.put("check", "check q.qcow2");
    commands.put("map --output=json", "map --output=json q.qcow2");
    commands.put("compare, raw with qcow2", "compare -f raw -F qcow2 m.raw q.qcow2");
    WarmBench bench = new WarmBench(Path.of(args[0]), args[1]);
    System.out.println("| | Varve, warm | qemu-img | times as fast |\n|---|---|---|---|");
    for (Map.Entry<String, String> each : commands.entrySet()) {
      bench.measure(each.getKey(), each.getValue().split(" "), rounds);
    }
  }

  private void measure(String name, String[] command, int rounds) throws Exception {
    for (int i = 0; i < WARM_UP; i++) {
      ours(command);
    }
    long[] mine = new long[rounds];
    long[] plain = new long[rounds];
    long[] fast = new long[rounds];
    for (int i = 0; i < rounds; i++) {
      mine[i] = ours(command);
      plain[i] = real(command);
      fast[i] = command[0].equals("convert") ? real(withFlags(command)) : plain[i];
    }
    double best = Math.min(median(plain), median(fast));
    System.out.printf(
        "| %s | %.0f ms | %.0f ms | %.2f |%n",
        name, median(mine) / 1e6, best / 1e6, best / median(mine));
  }

  private static String[] withFlags(String[] command) {
    List<String> all = new ArrayList<>(List.of(command));
    all.addAll(1, List.of("-m", "16", "-W"));
    return all.toArray(String[]::new);
  }

  private long ours(String[] command) throws Exception {
    prepare();
    long start = System.nanoTime();
    Console console =
        new Console(
            "qemu-img",
            folder,
            InputStream.nullInputStream(),
            OutputStream.nullOutputStream(),
            System.err);
    require(QemuImg.run(console, command), command);
    return System.nanoTime() - start;
  }

  private long real(String[] command) throws Exception {
    prepare();
    List<String> all = new ArrayList<>(List.of(real));
    all.addAll(List.of(command));
    ProcessBuilder builder = new ProcessBuilder(all).directory(folder.toFile());
    builder.redirectOutput(ProcessBuilder.Redirect.DISCARD);
    builder.redirectError(ProcessBuilder.Redirect.INHERIT);
    long start = System.nanoTime();
    require(builder.start().waitFor(), command);
    return System.nanoTime() - start;
  }

  /// Both write a new file, with earlier writes flushed and free pages at hand.
  private void prepare() throws IOException, InterruptedException {
    Files.deleteIfExists(folder.resolve("o"));
    new ProcessBuilder("sync").start().waitFor();
    String pages = "head -c $(stat -c %s m.raw) /dev/zero >pages; rm pages";
    new ProcessBuilder("sh", "-c", pages).directory(folder.toFile()).start().waitFor();
  }

  private static void require(int exit, String[] command) {
    if (exit != 0) {
      throw new IllegalStateException(String.join(" ", command) + ": exit code " + exit);
    }
  }

  private static double median(long[] nanos) {
    long[] sorted = nanos.clone();
    Arrays.sort(sorted);
    return sorted[sorted.length / 2];
  }
}
