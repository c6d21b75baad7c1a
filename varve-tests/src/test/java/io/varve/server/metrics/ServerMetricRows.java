// SPDX-License-Identifier: Apache-2.0
package io.varve.server.metrics;

import io.varve.tests.manual.Markdown;
import java.util.List;
import java.util.stream.Stream;

/// Describes the server's series for the manual.
public final class ServerMetricRows {
  private ServerMetricRows() {}

  public static List<String> all() {
    return Stream.of(ServerMetric.values())
        .map(each ->
            Markdown.row(Markdown.code(each.series()), Markdown.codes(each.labels()), each.help()))
        .toList();
  }
}
