// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.metrics.Gauge;
import io.varve.api.metrics.MetricsOperations;
import io.varve.api.metrics.ReadMetrics;
import io.varve.server.metrics.PrometheusText;
import java.io.IOException;
import java.util.List;
import picocli.CommandLine.Command;

/// `varve metrics`: prints the metrics that need no server.
@Command(
    name = "metrics",
    description = {
      "Prints metrics in the Prometheus text format.",
      "They cover free space, snapshots, schedules, replicas, jobs and damage. On a host without a",
      "server, write them to a file for the textfile collector of the node exporter. A server has",
      "the same at /metrics, and adds the I/O of served disks.",
    },
    footerHeading = "%nExample:%n",
    footer = "  varve metrics")
final class MetricsAction extends Action {
  @Override
  void run(Session session) throws IOException {
    List<Gauge> gauges = session.call(MetricsOperations.READ, new ReadMetrics());
    if (session.json()) {
      session.answer(gauges);
    } else {
      session.terminal().out().print(PrometheusText.of(gauges));
    }
  }
}
