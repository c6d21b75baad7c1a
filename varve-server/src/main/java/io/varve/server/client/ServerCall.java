// SPDX-License-Identifier: Apache-2.0
package io.varve.server.client;

import io.varve.server.remote.HttpTransport;
import io.varve.server.remote.NotConnectedException;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/// One request to a server on its unix socket, and the answer. The connection ends with it, so that
/// the end of the answer is that of the stream.
public final class ServerCall {

  private final Path socket;
  private final Duration longest;

  /// @param longest for the whole call
  public ServerCall(Path socket, Duration longest) {
    this.socket = socket;
    this.longest = longest;
  }

  /// @param status of HTTP
  public record Answer(int status, String body) {
    public boolean isGood() {
      return status / 100 == 2;
    }
  }

  /// No server listens there: nothing was sent.
  public static final class NobodyThereException extends IOException {
    private static final long serialVersionUID = 1L;

    NobodyThereException(Path socket, IOException cause) {
      super("no server is listening at " + socket, cause);
    }
  }

  /// @param body JSON, or null for none
  /// @throws NobodyThereException if no server listens there
  /// @throws IOException if no whole answer came; what was asked may have been done
  public Answer send(String method, String path, @Nullable String body) throws IOException {
    byte[] json = body == null ? null : body.getBytes(StandardCharsets.UTF_8);
    try (HttpTransport.Response response =
        HttpTransport.unix(socket, longest).send(method, path, Map.of(), json)) {
      byte[] answer = response.body().readAllBytes();
      return new Answer(response.status(), new String(answer, StandardCharsets.UTF_8));
    } catch (NotConnectedException e) {
      throw new NobodyThereException(socket, e);
    }
  }
}
