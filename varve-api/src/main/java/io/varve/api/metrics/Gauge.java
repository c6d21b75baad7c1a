// SPDX-License-Identifier: Apache-2.0
package io.varve.api.metrics;

import io.varve.api.Doc;
import java.util.List;
import java.util.Map;

@Doc("A metric and its current values. `/metrics` has the same in the Prometheus format.")
public record Gauge(String name, String help, List<Sample> samples) {
  public record Sample(Map<String, String> labels, double value) {}
}
