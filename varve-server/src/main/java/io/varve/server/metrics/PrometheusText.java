// SPDX-License-Identifier: Apache-2.0
package io.varve.server.metrics;

import io.prometheus.metrics.config.EscapingScheme;
import io.prometheus.metrics.expositionformats.PrometheusTextFormatWriter;
import io.prometheus.metrics.model.snapshots.GaugeSnapshot;
import io.prometheus.metrics.model.snapshots.GaugeSnapshot.GaugeDataPointSnapshot;
import io.prometheus.metrics.model.snapshots.Labels;
import io.prometheus.metrics.model.snapshots.MetricSnapshot;
import io.prometheus.metrics.model.snapshots.MetricSnapshots;
import io.varve.api.metrics.Gauge;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;

/// Writes the Prometheus text format.
public final class PrometheusText {
  public static final String CONTENT_TYPE = "text/plain; version=0.0.4; charset=UTF-8";

  private PrometheusText() {}

  public static String of(List<Gauge> gauges) throws IOException {
    return of(gauges, List.of());
  }

  static String of(List<Gauge> gauges, List<MetricSnapshot> others) throws IOException {
    List<MetricSnapshot> all = new ArrayList<>(others);
    for (Gauge gauge : gauges) {
      GaugeSnapshot.Builder snapshot =
          GaugeSnapshot.builder().name(gauge.name()).help(gauge.help());
      for (Gauge.Sample sample : gauge.samples()) {
        Labels.Builder labels = Labels.builder();
        sample.labels().forEach(labels::label);
        snapshot.dataPoint(new GaugeDataPointSnapshot(sample.value(), labels.build(), null));
      }
      all.add(snapshot.build());
    }
    ByteArrayOutputStream out = new ByteArrayOutputStream();
    PrometheusTextFormatWriter.create()
        .write(out, new MetricSnapshots(all), EscapingScheme.UNDERSCORE_ESCAPING);
    return out.toString(StandardCharsets.UTF_8);
  }
}
