// SPDX-License-Identifier: Apache-2.0
package io.varve.server.http;

import java.time.Duration;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.eclipse.jetty.io.EndPoint;

/// Enforces the connection limits of one listener. Thread-safe.
///
/// Jetty's idle timeout starts again with each byte, so a slow sender could keep a connection for
/// ever. This class measures the whole wait for a request, TLS handshake included.
final class OpenConnections {
  private final HttpLimits limits;
  private final Set<EndPoint> busy = new HashSet<>();

  /// Connections that wait for a request, with the start of the wait, oldest first.
  private final Map<EndPoint, Long> waiting = new LinkedHashMap<>();

  OpenConnections(HttpLimits limits) {
    this.limits = limits;
  }

  void opened(EndPoint connection) {
    EndPoint evicted = null;
    synchronized (this) {
      waiting.put(connection, System.nanoTime());
      if (count() > limits.connections()) {
        evicted = waiting.keySet().iterator().next();
        waiting.remove(evicted);
      }
    }
    if (evicted != null) {
      evicted.close();
    }
  }

  synchronized void closed(EndPoint connection) {
    waiting.remove(connection);
    busy.remove(connection);
  }

  /// The server is working on a request, which may take any time.
  synchronized void working(EndPoint connection) {
    if (waiting.remove(connection) != null) {
      busy.add(connection);
    }
  }

  /// The server waits for the client: for a request, or for its body.
  synchronized void waiting(EndPoint connection) {
    if (busy.remove(connection)) {
      waiting.put(connection, System.nanoTime());
    }
  }

  /// Closes the connections that have waited too long.
  void closeExpired() {
    List<EndPoint> expired;
    synchronized (this) {
      Duration limit = count() > limits.crowded() ? limits.idleWhenCrowded() : limits.idle();
      long now = System.nanoTime();
      expired =
          waiting.entrySet().stream()
              .takeWhile(each -> now - each.getValue() > limit.toNanos())
              .map(Map.Entry::getKey)
              .toList();
      expired.forEach(waiting::remove);
    }
    expired.forEach(EndPoint::close);
  }

  private int count() {
    return waiting.size() + busy.size();
  }
}
