// SPDX-License-Identifier: Apache-2.0
package io.varve.server.api;

import io.varve.engine.Varve;
import io.varve.engine.model.PoolView;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.vm.ServingWriter;
import io.varve.server.disk.DiskMeter;
import io.varve.server.disk.DiskMeter.Request;
import io.varve.server.disk.DiskService;
import io.varve.server.disk.Histogram;
import java.util.List;
import java.util.Locale;
import java.util.Map;

/// `/metrics` in the text format of Prometheus, version 0.0.4. Disks are told apart by their ids,
/// which stay when they are renamed; `varve_disk_info` has their names.
final class Metrics {
  static final String TYPE = "text/plain; version=0.0.4";

  private static final double NANOS = 1e9;

  private final Varve varve;
  private final DiskService disks;

  Metrics(Varve varve, DiskService disks) {
    this.varve = varve;
    this.disks = disks;
  }

  String text() {
    StringBuilder text = new StringBuilder();
    List<ServingWriter.Export> shown = disks.openDisks();
    head(text, "varve_disk_info", "gauge", "A disk that is attached, or has had a client.");
    for (DiskHost.Known disk : disks.named()) {
      line(
          text,
          "varve_disk_info",
          "disk=\"%s\",name=\"%s\"",
          disk.key(),
          disk.address().toString(),
          1);
    }
    head(text, "varve_disk_chain_depth", "gauge", "Layers of an open disk.");
    for (ServingWriter.Export disk : shown) {
      line(
          text, "varve_disk_chain_depth", "disk=\"%s\"%s", disk.disk().device(), "", disk.layers());
    }
    head(text, "varve_disk_clients", "gauge", "Connections to an open disk.");
    for (ServingWriter.Export disk : shown) {
      line(text, "varve_disk_clients", "disk=\"%s\"%s", disk.disk().device(), "", disk.clients());
    }
    Map<String, DiskMeter> meters = disks.meters();
    bytes(text, meters, "varve_disk_read_bytes_total", "Read by clients.", Request.READ);
    bytes(text, meters, "varve_disk_written_bytes_total", "Written by clients.", Request.WRITE);
    head(text, "varve_disk_request_duration_seconds", "histogram", "Request latency.");
    meters.forEach((disk, meter) -> {
      for (Request request : Request.values()) {
        String labels =
            "disk=\"%s\",op=\"%s\"".formatted(disk, request.name().toLowerCase(Locale.ROOT));
        histogram(text, "varve_disk_request_duration_seconds", labels, meter.requests(request));
      }
    });
    head(
        text,
        "varve_vm_pause_seconds",
        "histogram",
        "The longest request that completed during each snapshot.");
    meters.forEach((disk, meter) ->
        histogram(text, "varve_vm_pause_seconds", "disk=\"" + disk + "\"", meter.pauses()));
    backlog(text);
    return text.toString();
  }

  private void backlog(StringBuilder text) {
    Map<String, Long> backlog = DiskHost.of(varve).backlog();
    head(text, "varve_merge_backlog_bytes", "gauge", "Data that jobs have yet to move.");
    for (PoolView pool : varve.pools().list()) {
      long left = backlog.getOrDefault(pool.name(), 0L);
      line(text, "varve_merge_backlog_bytes", "pool=\"%s\"%s", pool.name(), "", left);
    }
  }

  private static void bytes(
      StringBuilder text,
      Map<String, DiskMeter> meters,
      String name,
      String help,
      Request request) {
    head(text, name, "counter", help);
    meters.forEach(
        (disk, meter) -> line(text, name, "disk=\"%s\"%s", disk, "", meter.bytes(request)));
  }

  private static void head(StringBuilder text, String name, String type, String help) {
    text.append("# HELP ").append(name).append(' ').append(help).append('\n');
    text.append("# TYPE ").append(name).append(' ').append(type).append('\n');
  }

  private static void line(
      StringBuilder text, String name, String labels, String first, String second, long value) {
    text.append(name)
        .append('{')
        .append(labels.formatted(first, second))
        .append("} ")
        .append(value)
        .append('\n');
  }

  /// Each class counts what the classes below it hold, too.
  private static void histogram(
      StringBuilder text, String name, String labels, Histogram histogram) {
    long count = 0;
    for (int i = 0; i < histogram.classes(); i++) {
      count += histogram.count(i);
      long bound = histogram.bound(i);
      text.append(name)
          .append("_bucket{")
          .append(labels)
          .append(",le=\"")
          .append(bound == Long.MAX_VALUE ? "+Inf" : Double.toString(bound / NANOS))
          .append("\"} ")
          .append(count)
          .append('\n');
    }
    text.append("%s_sum{%s} %s%n".formatted(name, labels, histogram.sum() / NANOS));
    text.append("%s_count{%s} %d%n".formatted(name, labels, count));
  }
}
