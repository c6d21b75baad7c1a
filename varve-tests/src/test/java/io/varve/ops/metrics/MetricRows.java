// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.metrics;

import io.varve.api.metrics.Gauge;
import io.varve.tests.manual.Markdown;
import java.util.ArrayList;
import java.util.List;

/// Describes the gauges for the manual.
public final class MetricRows {
  private MetricRows() {}

  public static List<String> all() {
    List<String> rows = new ArrayList<>();
    for (Metric metric : Metric.values()) {
      Gauge gauge = metric.with(List.of());
      rows.add(
          Markdown.row(Markdown.code(gauge.name()), Markdown.codes(metric.labels()), gauge.help()));
    }
    return rows;
  }
}
