// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.catalog.SqliteCatalog;
import io.varve.engine.DiskAddress;
import io.varve.engine.EngineConfig;
import io.varve.engine.StepHook;
import io.varve.engine.Varve;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.serve.Attachment;
import io.varve.engine.serve.AttachmentState;
import io.varve.engine.view.Internals;
import io.varve.nbd.ClientOptions;
import io.varve.nbd.NbdAddress;
import io.varve.nbd.NbdClient;
import io.varve.ops.json.ApiJson;
import io.varve.server.client.ServeLink;
import io.varve.server.remote.HttpTransport;
import io.varve.testkit.Await;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.InstantSource;
import java.util.List;
import java.util.Map;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;

/// A server with a pool `p` in a temporary folder, and a second engine beside it: another program
/// with the same home.
final class ServerBed implements AutoCloseable {
  final Path home;
  final Path sockets;
  final Varve verbs;
  private final Varve own;
  final DiskServer server;

  ServerBed(Path root) throws IOException {
    home = Files.createDirectories(root.resolve("home"));
    // The name of a unix socket is short.
    sockets = Files.createTempDirectory("serve");
    verbs = engine();
    verbs.pools().create(PoolSpec.virtual("p", root.resolve("pool")));
    own = engine();
    server = start(own, home, sockets, null);
  }

  private Varve engine() {
    return engine(StepHook.NONE);
  }

  Varve engine(StepHook hook) {
    return Varve.open(config().withSteps(hook));
  }

  EngineConfig config() {
    return EngineConfig.of(home, SqliteCatalog.open(home.resolve("catalog.db")));
  }

  /// Has the server write into the overlay that a verb has just made.
  void switchToNewest(String disk) {
    Path active = verbs.disks().show(at(disk)).file();
    try (var files = Files.newDirectoryStream(active.getParent(), "*.qcow2")) {
      for (Path file : files) {
        String layer = file.getFileName().toString().replace(".qcow2", "");
        if (!file.equals(active)) {
          String order =
              "{\"layers\":[{\"device\":\"%s\",\"file\":\"%s\",\"layer\":\"%s\"}]}"
                  .formatted(key(disk), file, layer);
          assertThat(call("POST", "/api/v1/open-disks/switch", order).status()).isEqualTo(200);
        }
      }
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /// Starts one more server, which has this bed's engine.
  DiskServer another(Path itsHome, Path itsSockets) throws IOException {
    return another(itsHome, itsSockets, null);
  }

  /// @param group whose members may be clients too
  DiskServer another(Path itsHome, Path itsSockets, String group) throws IOException {
    return start(own, itsHome, itsSockets, group);
  }

  private static DiskServer start(Varve engine, Path home, Path sockets, String group)
      throws IOException {
    return start(engine, new ServeOptions(sockets, home, group, System.err::println));
  }

  private static DiskServer start(Varve engine, ServeOptions options) throws IOException {
    return DiskServer.start(engine, options);
  }

  /// Starts the server again, with words of a user.
  DiskServer serving(String... words) throws IOException {
    return serving(own, words);
  }

  DiskServer serving(Varve engine, String... words) throws IOException {
    return start(
        engine, new ServeOptions(sockets, home, null, System.err::println, List.of(words)));
  }

  DiskServer serving(InstantSource clock) throws IOException {
    return serving(clock, System.err::println);
  }

  DiskServer serving(InstantSource clock, Consumer<String> log) throws IOException {
    return start(own, new ServeOptions(sockets, home, null, log, List.of(), clock));
  }

  /// An engine with another home that shares the pool.
  ///
  /// @param host the name of its host; null for this one
  Varve otherHome(String name, String host) throws IOException {
    Path other = Files.createDirectories(home.resolveSibling(name));
    if (host != null) {
      Files.writeString(other.resolve("host-name"), host);
    }
    Varve engine =
        Varve.open(EngineConfig.of(other, SqliteCatalog.open(other.resolve("catalog.db"))));
    engine.pools().rescan(home.resolveSibling("pool"));
    return engine;
  }

  /// Connects this process, with one connection.
  NbdClient connect(String export) throws IOException {
    return NbdClient.open(
        NbdAddress.parse(uri(export)), ClientOptions.readWrite().withConnections(1));
  }

  /// Closes a client whose connection the server may have ended.
  static void abandon(NbdClient client) {
    try {
      client.close();
    } catch (IOException _) {
      // Its last flush has failed.
    }
  }

  List<AttachmentState> states(String disk) {
    return Internals.of(verbs).diskHost().attachments().list(at(disk)).stream()
        .map(Attachment::state)
        .toList();
  }

  DiskServer logging(Consumer<String> log) throws IOException {
    return logging(own, log);
  }

  DiskServer logging(Varve engine, Consumer<String> log) throws IOException {
    return start(engine, new ServeOptions(sockets, home, null, log));
  }

  /// Ends the server; another one may take its place.
  void end() throws IOException {
    server.close();
  }

  ServerBed withDisk(String name, long size) throws IOException {
    verbs.disks().create("p", name, DiskSpec.of(size));
    server.exports().attach("p/" + name);
    return this;
  }

  /// The server notices the end of a client a moment after it.
  static void awaitNoClient(DiskServer server) {
    await(() -> server.exports().list().stream().noneMatch(each -> each.clients() > 0));
    // Returns when the disks that they have left are closed.
    await(() -> server.disks().openDisks().stream().noneMatch(each -> each.clients() > 0));
  }

  static void await(BooleanSupplier condition) {
    Await.until("the server's state", condition::getAsBoolean);
  }

  static DiskAddress at(String address) {
    return DiskAddress.parse(address);
  }

  String uri(String export) {
    return "nbd+unix:///%s?socket=%s".formatted(export, server.socket());
  }

  /// What the server calls a disk.
  String key(String disk) {
    return verbs.disks().show(at(disk)).id().toString();
  }

  record Answer(int status, String body) {}

  Answer call(String method, String path, String body) throws IOException {
    byte[] json = body == null ? null : body.getBytes(StandardCharsets.UTF_8);
    try (HttpTransport.Response response =
        HttpTransport.unix(sockets.resolve(ServeLink.SOCKET), Duration.ofSeconds(30))
            .send(method, path, Map.of(), json)) {
      return new Answer(
          response.status(), new String(response.body().readAllBytes(), StandardCharsets.UTF_8));
    }
  }

  /// Layers of the one disk that a client has open, as the server has them.
  long openLayers() throws IOException {
    String body = call("GET", "/api/v1/open-disks", null).body();
    return ApiJson.mapper().readTree(body).at("/disks/0/layers").asLong();
  }

  /// The first byte at a place, as a verb reads it.
  int read(String source, long offset) {
    ByteArrayOutputStream out = new ByteArrayOutputStream();
    verbs.data().read(at(source), offset, 1, out);
    return out.toByteArray()[0];
  }

  @Override
  public void close() throws IOException {
    server.close();
    own.close();
    verbs.close();
    try (var files = Files.walk(sockets)) {
      for (Path file : files.toList().reversed()) {
        Files.delete(file);
      }
    }
  }
}
