// SPDX-License-Identifier: Apache-2.0
package io.varve.server.metrics;

import io.varve.api.metrics.Gauge;
import java.util.List;
import java.util.Locale;
import java.util.Set;

/// The series that only a server has. `docs/metrics.md` is generated from them.
enum ServerMetric {
  DISK_INFO("A disk that is attached, or has had a client.", "disk", "name"),
  DISK_CHAIN_DEPTH("Layers of an open disk.", "disk"),
  DISK_DIRECT_IO("1 if an open disk bypasses the page cache.", "disk"),
  DISK_CLIENTS("Connections to an open disk.", "disk"),
  DISK_READ_BYTES_TOTAL("Read by clients.", "disk"),
  DISK_WRITTEN_BYTES_TOTAL("Written by clients.", "disk"),
  DISK_THROTTLED_SECONDS_TOTAL("Delays of requests by the disk's limits.", "disk"),
  DISK_REQUEST_DURATION_SECONDS("Request latency.", "disk", "op"),
  VM_PAUSE_SECONDS("The longest request that completed during each snapshot.", "disk"),
  MERGE_BACKLOG_BYTES("Data that jobs have yet to move.", "pool"),
  TASK_LAST_SUCCESS_TIMESTAMP_SECONDS(
      "When a periodic task of the server last succeeded; 0 if it has not yet.", "task");

  private final String help;

  @SuppressWarnings("ImmutableEnumChecker") // List.of is immutable.
  private final List<String> labels;

  ServerMetric(String help, String... labels) {
    this.help = help;
    this.labels = List.of(labels);
  }

  String series() {
    return "varve_" + name().toLowerCase(Locale.ROOT);
  }

  String help() {
    return help;
  }

  List<String> labels() {
    return labels;
  }

  Gauge with(List<Gauge.Sample> samples) {
    assert samples.stream().allMatch(each -> each.labels().keySet().equals(Set.copyOf(labels)))
        : this;
    return new Gauge(series(), help, samples);
  }
}
