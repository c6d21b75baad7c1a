// SPDX-License-Identifier: Apache-2.0
package io.varve.server.cluster;

import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;

/// The server's log, for loops that would otherwise repeat a message every second. Thread-safe.
final class ClusterLog {
  private final Consumer<String> log;
  private final Map<String, String> last = new ConcurrentHashMap<>();

  ClusterLog(Consumer<String> log) {
    this.log = log;
  }

  void line(String message) {
    log.accept("cluster: " + message);
  }

  /// Logs the message unless it is the previous one on this topic.
  void report(String topic, String message) {
    if (!message.equals(last.put(topic, message))) {
      line(message);
    }
  }

  /// Logs only the first message on this topic.
  void reportOnce(String topic, String message) {
    if (last.putIfAbsent(topic, message) == null) {
      line(message);
    }
  }

  /// The trouble has ended, so the next report is new. Returns true if one had been made.
  boolean clear(String topic) {
    return last.remove(topic) != null;
  }
}
