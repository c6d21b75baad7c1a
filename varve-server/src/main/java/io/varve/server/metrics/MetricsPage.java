// SPDX-License-Identifier: Apache-2.0
package io.varve.server.metrics;

import io.prometheus.metrics.model.snapshots.ClassicHistogramBuckets;
import io.prometheus.metrics.model.snapshots.CounterSnapshot;
import io.prometheus.metrics.model.snapshots.CounterSnapshot.CounterDataPointSnapshot;
import io.prometheus.metrics.model.snapshots.HistogramSnapshot;
import io.prometheus.metrics.model.snapshots.HistogramSnapshot.HistogramDataPointSnapshot;
import io.prometheus.metrics.model.snapshots.Labels;
import io.prometheus.metrics.model.snapshots.MetricSnapshot;
import io.varve.api.Observer;
import io.varve.api.metrics.Gauge;
import io.varve.api.metrics.MetricsOperations;
import io.varve.api.metrics.ReadMetrics;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.vm.ServingWriter;
import io.varve.ops.Enums;
import io.varve.ops.auth.Caller;
import io.varve.ops.dispatch.Dispatcher;
import io.varve.server.disk.DiskMeter;
import io.varve.server.disk.DiskMeter.Request;
import io.varve.server.disk.DiskService;
import io.varve.server.disk.Histogram;
import io.varve.server.runtime.PeriodicTasks;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.ToDoubleFunction;

/// `/metrics`: what `varve metrics` prints, and the series of served disks. Those are labelled with
/// the disk's ID, which survives a rename; `varve_disk_info` has the name.
public final class MetricsPage {
  private static final double NANOS = 1e9;

  private final Dispatcher dispatcher;
  private final DiskService served;
  private final DiskHost host;
  private final PeriodicTasks tasks;

  public MetricsPage(
      Dispatcher dispatcher, DiskService served, DiskHost host, PeriodicTasks tasks) {
    this.tasks = tasks;
    this.dispatcher = dispatcher;
    this.served = served;
    this.host = host;
  }

  /// The series of the pools that the caller sees.
  public String text(Caller caller) throws IOException {
    List<Gauge> gauges =
        new ArrayList<>(
            dispatcher
                .client(caller)
                .call(MetricsOperations.READ, new ReadMetrics(), Observer.NONE)
                .result());
    gauges.add(backlog(gauges));
    if (!caller.isLimitedToPools()) {
      gauges.add(lastSuccesses());
    }
    Map<String, String> names = new HashMap<>();
    for (DiskHost.Known disk : served.named()) {
      if (caller.sees(String.valueOf(disk.address().pool()))) {
        names.put(disk.key(), disk.address().toString());
      }
    }
    gauges.addAll(gauges(names));
    Map<String, DiskMeter> meters = new HashMap<>(served.meters());
    meters.keySet().retainAll(names.keySet());
    return PrometheusText.of(
        gauges,
        List.of(
            counter(
                ServerMetric.DISK_READ_BYTES_TOTAL,
                meters,
                meter -> (double) meter.bytes(Request.READ)),
            counter(
                ServerMetric.DISK_WRITTEN_BYTES_TOTAL,
                meters,
                meter -> (double) meter.bytes(Request.WRITE)),
            counter(
                ServerMetric.DISK_THROTTLED_SECONDS_TOTAL,
                meters,
                meter -> meter.throttledNanos() / NANOS),
            latencies(meters),
            pauses(meters)));
  }

  private Gauge lastSuccesses() {
    List<Gauge.Sample> samples = new ArrayList<>();
    tasks
        .lastSuccesses()
        .forEach((name, time) ->
            samples.add(new Gauge.Sample(Map.of("task", name), (double) time.getEpochSecond())));
    return ServerMetric.TASK_LAST_SUCCESS_TIMESTAMP_SECONDS.with(samples);
  }

  /// One sample for each pool that the caller sees.
  private Gauge backlog(List<Gauge> gauges) {
    Map<String, Long> bytes = host.backlog();
    return ServerMetric.MERGE_BACKLOG_BYTES.with(
        gauges.stream()
            .filter(gauge -> gauge.name().equals("varve_pool_up"))
            .flatMap(gauge -> gauge.samples().stream())
            .map(pool ->
                new Gauge.Sample(
                    pool.labels(), bytes.getOrDefault(pool.labels().get("pool"), 0L).doubleValue()))
            .toList());
  }

  /// @param visible the addresses of the disks that the caller sees, by key
  private List<Gauge> gauges(Map<String, String> visible) {
    List<Gauge.Sample> names = new ArrayList<>();
    visible.forEach(
        (key, name) -> names.add(new Gauge.Sample(Map.of("disk", key, "name", name), 1)));
    List<Gauge.Sample> layers = new ArrayList<>();
    List<Gauge.Sample> clients = new ArrayList<>();
    List<Gauge.Sample> direct = new ArrayList<>();
    Map<String, DiskMeter> meters = served.meters();
    for (ServingWriter.Export open : served.openDisks()) {
      String key = open.disk().device();
      if (visible.containsKey(key)) {
        layers.add(new Gauge.Sample(Map.of("disk", key), open.layers()));
        clients.add(new Gauge.Sample(Map.of("disk", key), open.clients()));
        DiskMeter meter = meters.get(key);
        direct.add(
            new Gauge.Sample(Map.of("disk", key), meter != null && meter.directIo() ? 1 : 0));
      }
    }
    return List.of(
        ServerMetric.DISK_INFO.with(names),
        ServerMetric.DISK_CHAIN_DEPTH.with(layers),
        ServerMetric.DISK_DIRECT_IO.with(direct),
        ServerMetric.DISK_CLIENTS.with(clients));
  }

  private static MetricSnapshot counter(
      ServerMetric metric, Map<String, DiskMeter> meters, ToDoubleFunction<DiskMeter> value) {
    // The library appends the suffix itself.
    String name = metric.series().replace("_total", "");
    CounterSnapshot.Builder counter = CounterSnapshot.builder().name(name).help(metric.help());
    meters.forEach((disk, meter) ->
        counter.dataPoint(
            CounterDataPointSnapshot.builder()
                .labels(Labels.of("disk", disk))
                .value(value.applyAsDouble(meter))
                .build()));
    return counter.build();
  }

  private static MetricSnapshot latencies(Map<String, DiskMeter> meters) {
    HistogramSnapshot.Builder histogram =
        HistogramSnapshot.builder()
            .name(ServerMetric.DISK_REQUEST_DURATION_SECONDS.series())
            .help(ServerMetric.DISK_REQUEST_DURATION_SECONDS.help());
    meters.forEach((disk, meter) -> {
      for (Request request : Request.values()) {
        histogram.dataPoint(
            point(Labels.of("disk", disk, "op", Enums.word(request)), meter.requests(request)));
      }
    });
    return histogram.build();
  }

  private static MetricSnapshot pauses(Map<String, DiskMeter> meters) {
    HistogramSnapshot.Builder histogram =
        HistogramSnapshot.builder()
            .name(ServerMetric.VM_PAUSE_SECONDS.series())
            .help(ServerMetric.VM_PAUSE_SECONDS.help());
    meters.forEach(
        (disk, meter) -> histogram.dataPoint(point(Labels.of("disk", disk), meter.pauses())));
    return histogram.build();
  }

  private static HistogramDataPointSnapshot point(Labels labels, Histogram durations) {
    double[] bounds = new double[durations.classes()];
    long[] counts = new long[bounds.length];
    for (int i = 0; i < bounds.length; i++) {
      bounds[i] = i == bounds.length - 1 ? Double.POSITIVE_INFINITY : durations.bound(i) / NANOS;
      counts[i] = durations.count(i);
    }
    return HistogramDataPointSnapshot.builder()
        .labels(labels)
        .classicHistogramBuckets(ClassicHistogramBuckets.of(bounds, counts))
        .sum(durations.sum() / NANOS)
        .build();
  }
}
