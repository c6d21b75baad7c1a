// SPDX-License-Identifier: Apache-2.0

import java.io.IOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.ToDoubleFunction;

/// The rounds of `bench/jobs`, by job.
final class JobTable {
  private record Row(String job, String peer, List<JobCost> own, List<JobCost> theirs) {
    double ratio() {
      return median(own, JobCost::cpu) / median(theirs, JobCost::cpu);
    }

    String pair(String format, ToDoubleFunction<JobCost> column) {
      return (format + " / " + format).formatted(median(own, column), median(theirs, column));
    }
  }

  private final Map<String, Row> rows = new LinkedHashMap<>();

  /// Measures one round of a job: Varve's command, and then the peer's.
  void measure(String job, String command, String peer, String peerCommand)
      throws IOException, InterruptedException {
    System.err.println(job);
    Row row =
        rows.computeIfAbsent(job, _ -> new Row(job, peer, new ArrayList<>(), new ArrayList<>()));
    row.own.add(JobCost.of(command));
    row.theirs.add(JobCost.of(peerCommand));
  }

  private static double median(List<JobCost> rounds, ToDoubleFunction<JobCost> column) {
    return rounds.stream().mapToDouble(column).sorted().toArray()[rounds.size() / 2];
  }

  void print() {
    System.out.println("| Job | Peer | CPU, s | Ratio | Elapsed, s | Read, MiB | Peak, MB |");
    System.out.println("|---".repeat(7) + "|");
    rows.values().stream()
        .filter(row -> !row.theirs.isEmpty())
        .sorted(Comparator.comparingDouble(Row::ratio).reversed())
        .forEach(row ->
            System.out.printf(
                "| %s | %s | %s | %.2f | %s | %s | %s |%n",
                row.job,
                row.peer,
                row.pair("%.2f", JobCost::cpu),
                row.ratio(),
                row.pair("%.2f", JobCost::elapsed),
                row.pair("%.0f", JobCost::read),
                row.pair("%.0f", JobCost::peak)));
  }
}
