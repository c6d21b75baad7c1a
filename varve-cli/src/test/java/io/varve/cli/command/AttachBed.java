// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.cli.Terminal;
import io.varve.engine.ProgressListener;
import io.varve.engine.Varve;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.server.DiskServer;
import io.varve.server.ServeOptions;
import io.varve.server.client.ServeLink;
import io.varve.server.remote.HttpTransport;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/// A server with the disk `p/shop`, and a user who types commands.
final class AttachBed implements AutoCloseable {
  final Varve varve;
  private final ByteArrayOutputStream out = new ByteArrayOutputStream();
  private final ServeOptions options;
  private final HttpTransport api;
  private DiskServer server;
  private final Terminal terminal;

  /// @param sockets folder of the server
  /// @param group whose members may be clients too
  AttachBed(Path folder, Path sockets, @Nullable String group) throws IOException {
    Path home = Files.createDirectories(folder.resolve("home"));
    terminal =
        new Terminal(
            InputStream.nullInputStream(),
            out,
            out,
            Terminal.Tty.NONE,
            Map.of("VARVE_HOME", home.toString()));
    varve = EngineStart.open(home, terminal, ProgressListener.NONE);
    options = new ServeOptions(sockets, home, group, line -> System.err.println(line));
    api = HttpTransport.unix(sockets.resolve(ServeLink.SOCKET), Duration.ofMinutes(2));
    startServer();
    varve.pools().create(PoolSpec.virtual("p", folder.resolve("pool")));
    varve.disks().create("p", "shop", DiskSpec.of(8 << 20));
  }

  void startServer() throws IOException {
    server = DiskServer.start(varve, options);
  }

  /// As `varve serve WORD` does.
  void offer(String word) throws IOException {
    server.exports().add(word);
  }

  void endServer() throws IOException {
    server.close();
  }

  /// Types a command, and returns what it prints.
  String run(String... words) {
    out.reset();
    assertThat(CommandTree.run(terminal, words)).as(out::toString).isZero();
    return out.toString(StandardCharsets.UTF_8);
  }

  String refused(String... words) {
    out.reset();
    assertThat(CommandTree.run(terminal, words)).isNotZero();
    return out.toString(StandardCharsets.UTF_8);
  }

  /// Sends a request to the API, and returns its JSON.
  Map<String, Object> post(String path, Map<String, ?> body, int status) throws IOException {
    byte[] json = JsonMaps.of(body).getBytes(StandardCharsets.UTF_8);
    try (HttpTransport.Response response = api.send("POST", "/api/v1" + path, Map.of(), json)) {
      String answer = new String(response.body().readAllBytes(), StandardCharsets.UTF_8);
      assertThat(response.status()).as(answer).isEqualTo(status);
      return JsonMaps.object(answer);
    }
  }

  @Override
  public void close() throws IOException {
    try (varve) {
      server.close();
    }
  }
}
