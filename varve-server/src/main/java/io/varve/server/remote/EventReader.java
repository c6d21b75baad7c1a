// SPDX-License-Identifier: Apache-2.0
package io.varve.server.remote;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import org.jspecify.annotations.Nullable;

/// Reads the server-sent events that Varve's server writes: one line of data each.
public final class EventReader {
  /// @param name `message` if the event has none
  /// @param id the last ID that the stream has set, or empty
  public record Event(String name, String id, String data) {}

  private final BufferedReader lines;
  private String id = "";

  public EventReader(InputStream in) {
    this.lines = new BufferedReader(new InputStreamReader(in, StandardCharsets.UTF_8));
  }

  /// Waits for the next event. Returns null at the end of the stream.
  public @Nullable Event next() throws IOException {
    String name = "message";
    for (String line; (line = lines.readLine()) != null; ) {
      if (line.startsWith("event: ")) {
        name = line.substring("event: ".length());
      } else if (line.startsWith("id: ")) {
        id = line.substring("id: ".length());
      } else if (line.startsWith("data: ")) {
        return new Event(name, id, line.substring("data: ".length()));
      }
    }
    return null;
  }
}
