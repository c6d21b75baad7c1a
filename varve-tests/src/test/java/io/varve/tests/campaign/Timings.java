// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.campaign;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.ToDoubleFunction;

/// Durations that the campaign prints and never judges, with the machine's load at the time.
final class Timings {
  private record Sample(double seconds, double load) {}

  private final Map<String, List<Sample>> samples = new TreeMap<>();

  void add(String name, double seconds) throws IOException {
    double load = Double.parseDouble(Files.readString(Path.of("/proc/loadavg")).split(" ", 2)[0]);
    samples.computeIfAbsent(name, _ -> new ArrayList<>()).add(new Sample(seconds, load));
  }

  /// @param start from [System#nanoTime]
  void addSince(String name, long start) throws IOException {
    add(name, (System.nanoTime() - start) / 1e9);
  }

  void print() {
    samples.forEach((name, all) -> {
      double[] seconds = sorted(all, Sample::seconds);
      int middle = all.size() / 2;
      System.out.printf(
          "timing: %s: median %.3f s, %.3f to %.3f s, %d samples, load %.1f%n",
          name,
          seconds[middle],
          seconds[0],
          seconds[all.size() - 1],
          all.size(),
          sorted(all, Sample::load)[middle]);
    });
  }

  private static double[] sorted(List<Sample> all, ToDoubleFunction<Sample> value) {
    return all.stream().mapToDouble(value).sorted().toArray();
  }
}
