// SPDX-License-Identifier: Apache-2.0
package io.varve.fuzz;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.sun.management.OperatingSystemMXBean;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;

/// The class that Jazzer calls. `dev/fuzz` sets the system properties.
public final class Fuzzer {
  private static final OperatingSystemMXBean PROCESS =
      ManagementFactory.getPlatformMXBean(OperatingSystemMXBean.class);
  private static final Duration BUDGET = Duration.ofSeconds(Long.getLong("varve.fuzz.seconds"));

  private static long endOfBudget;
  private static Path stopFile;
  private static Harness harness;
  private static Watchdog watchdog;

  private Fuzzer() {}

  public static void fuzzerInitialize() throws IOException {
    Path state = Path.of(System.getProperty("varve.fuzz.state"));
    harness =
        new Harness(
            Targets.ALL.get(System.getProperty("varve.fuzz.target")),
            Path.of(System.getProperty("varve.fuzz.sandbox")));
    for (Seed seed : harness.seeds()) {
      Files.write(state.resolve("seeds").resolve(seed.name()), seed.input());
    }
    Files.write(state.resolve("dictionary"), boundaries());
    stopFile = state.resolve("stop");
    Files.deleteIfExists(stopFile);
    watchdog = new Watchdog(state.resolve("findings"));
    Thread.ofPlatform().daemon().name("watchdog").start(watchdog::watch);
    endOfBudget = PROCESS.getProcessCpuTime() + BUDGET.toNanos();
  }

  public static void fuzzerTestOneInput(byte[] input) throws IOException {
    watchdog.running(input);
    harness.run(input);
    watchdog.running(null);
    // libFuzzer can limit only the elapsed time, which would make a run shorter on a busy machine.
    if (PROCESS.getProcessCpuTime() >= endOfBudget) {
      Files.writeString(stopFile, "stop");
    }
  }

  /// A dictionary for libFuzzer of the numbers near which arithmetic overflows: in both byte
  /// orders, and in decimal. Random mutations rarely produce them.
  private static List<String> boundaries() {
    List<byte[]> words = new ArrayList<>();
    for (int bits : new int[] {24, 29, 31, 32, 41, 53, 55, 62, 63, 64}) {
      long power = bits == Long.SIZE ? 0 : 1L << bits;
      for (long number : new long[] {power - (1 << 16), power - 512, power - 1, power}) {
        words.add(Long.toString(number).getBytes(UTF_8));
        for (ByteOrder order : List.of(ByteOrder.BIG_ENDIAN, ByteOrder.LITTLE_ENDIAN)) {
          ByteBuffer word = ByteBuffer.allocate(bits <= 32 ? 4 : 8).order(order);
          words.add((bits <= 32 ? word.putInt((int) number) : word.putLong(number)).array());
        }
      }
    }
    HexFormat escaped = HexFormat.of().withPrefix("\\x");
    return words.stream().map(word -> '"' + escaped.formatHex(word) + '"').toList();
  }
}
