// SPDX-License-Identifier: Apache-2.0
package io.varve.server.api;

import io.varve.ops.json.ApiJson;
import io.varve.server.http.HttpExchange;
import io.varve.server.remote.ApiProtocol;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.time.Duration;

/// Writes a response as server-sent events. Not thread-safe.
final class EventWriter {
  private final OutputStream out;
  private final Duration heartbeat;
  private final StringBuilder pending = new StringBuilder();
  private long lastWrite = System.nanoTime();

  /// @param heartbeat the longest silence. A failed write is how a disconnect is noticed
  EventWriter(HttpExchange exchange, Duration heartbeat) {
    // Tells nginx not to buffer.
    exchange.setHeader("X-Accel-Buffering", "no");
    this.out = exchange.stream(200, ApiProtocol.EVENT_STREAM);
    this.heartbeat = heartbeat;
  }

  /// Queues an event with a name.
  void event(String name, Object data) {
    pending.append("event: ").append(name).append('\n');
    data(data);
  }

  /// Queues an event that `EventSource.onmessage` receives.
  void message(long id, Object data) {
    pending.append("id: ").append(id).append('\n');
    data(data);
  }

  private void data(Object data) {
    pending.append("data: ").append(ApiJson.compact(data)).append("\n\n");
  }

  /// Queues the ID that a client resumes after, without an event.
  void position(long id) {
    pending.append("id: ").append(id).append("\n\n");
  }

  /// Sends what is queued, or a heartbeat if one is due.
  void flush() throws IOException {
    if (pending.isEmpty() && System.nanoTime() - lastWrite >= heartbeat.toNanos()) {
      pending.append(": heartbeat\n\n");
    }
    if (!pending.isEmpty()) {
      out.write(pending.toString().getBytes(StandardCharsets.UTF_8));
      pending.setLength(0);
      lastWrite = System.nanoTime();
    }
  }

  /// Sends a last event, and ends the response.
  void finish(String name, Object data) throws IOException {
    event(name, data);
    flush();
    out.close();
  }
}
