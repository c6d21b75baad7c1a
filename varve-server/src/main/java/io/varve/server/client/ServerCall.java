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
  /// A server that flushes a busy disk to a slow store.
  private static final Duration LONGEST_ORDER = Duration.ofMinutes(2);

  /// The server that a thread works for, with those that it has started.
  private static final InheritableThreadLocal<@Nullable Own> OWN = new InheritableThreadLocal<>();

  private final Path socket;
  private final Duration longest;

  /// @param longest for the whole call
  public ServerCall(Path socket, Duration longest) {
    this.socket = socket;
    this.longest = longest;
  }

  /// A server in this process.
  public interface Inside {
    Answer answer(String method, String path, @Nullable String body);
  }

  private record Own(Path socket, Inside server, ServerOrders orders) {}

  /// From now on calls of this thread to that server need no connection: the verbs of a server ask
  /// it about its own disks, several times each.
  public static void workFor(Path socket, Inside server, ServerOrders orders) {
    OWN.set(new Own(socket, server, orders));
  }

  private static @Nullable Own own(Path socket) {
    Own own = OWN.get();
    return own != null && own.socket.equals(socket) ? own : null;
  }

  /// The orders for the disks of the server at that socket.
  static ServerOrders orders(Path socket) {
    Own own = own(socket);
    return own == null ? new RemoteOrders(new ServerCall(socket, LONGEST_ORDER)) : own.orders;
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
    Own own = own(socket);
    if (own != null) {
      return own.server.answer(method, path, body);
    }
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
