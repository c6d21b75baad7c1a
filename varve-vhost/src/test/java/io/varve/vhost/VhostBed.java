// SPDX-License-Identifier: Apache-2.0
package io.varve.vhost;

import static io.varve.testkit.vhost.BlockDriver.filled;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.image.device.DeviceClient;
import io.varve.testkit.Await;
import io.varve.testkit.vhost.VhostFrontEnd;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;

/// A server with the disk under test, and a second one that nothing may harm.
final class VhostBed implements AutoCloseable {
  final FakeDevice device = new FakeDevice();
  final List<String> log = new CopyOnWriteArrayList<>();
  final Path socket;
  final VhostServer server;

  /// The connections that have the disk.
  final List<DeviceClient> clients = new CopyOnWriteArrayList<>();

  private final VhostFrontEnd neighbour;

  VhostBed(Path folder) throws IOException {
    socket = folder.resolve("disk");
    server = VhostServer.start(log::add);
    listen();
    Path other = folder.resolve("other");
    server.listen(other, _ -> {}, _ -> new VhostExport.Opened(new FakeDevice(), "", () -> {}));
    neighbour = VhostFrontEnd.start(other);
    assertNeighbourWorks();
  }

  /// Creates the socket anew, which also resets the limit of its log.
  void listen() throws IOException {
    server.remove(socket);
    server.listen(
        socket,
        _ -> {},
        client -> {
          clients.add(client);
          return new VhostExport.Opened(device, "pool-disk", () -> clients.remove(client));
        });
  }

  void assertNeighbourWorks() throws IOException {
    assertThat(neighbour.disk().read(3, 512).data()).isEqualTo(filled(3, 512));
  }

  void awaitLog(String text) {
    await(() -> log.stream().anyMatch(line -> line.contains(text)));
  }

  static void await(BooleanSupplier condition) {
    Await.until("the back end's state", condition::getAsBoolean);
  }

  /// The eventfds, sockets and memfds that this process has open or mapped, and the server's
  /// threads.
  static long resources() {
    try (Stream<Path> descriptors = Files.list(Path.of("/proc/self/fd"))) {
      return descriptors
              .map(VhostBed::target)
              .filter(name -> name.matches("(socket|anon_inode|/memfd):.*"))
              .count()
          + Files.readAllLines(Path.of("/proc/self/maps")).stream()
              .filter(line -> line.contains("/memfd:"))
              .count()
          + Thread.getAllStackTraces().keySet().stream()
              .filter(thread -> thread.getName().startsWith("vhost-"))
              .count();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private static String target(Path descriptor) {
    try {
      return Files.readSymbolicLink(descriptor).toString();
    } catch (IOException _) {
      return "closed meanwhile";
    }
  }

  @Override
  public void close() throws IOException {
    try (server;
        neighbour) {
      assertNeighbourWorks();
    }
    assertThat(device.violations).isEmpty();
    assertThat(clients).isEmpty();
    assertThat(log).noneMatch(line -> line.contains("java.") || line.contains("internal error"));
  }
}
