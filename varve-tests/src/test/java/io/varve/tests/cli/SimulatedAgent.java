// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import io.varve.testkit.LibvirtDaemon;
import java.io.BufferedReader;
import java.io.Closeable;
import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.Channels;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.file.Path;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;

/// A guest agent on the host, to which both QEMU and libvirt connect. A Linux guest only opens the
/// agent's port, because libvirt waits for that.
final class SimulatedAgent implements Closeable {
  static final String HELD = "{\"return\": 1}";
  static final String NOT_FROZEN = "{\"return\": 0}";
  static final String TIMED_OUT =
      "{\"error\": {\"class\": \"GenericError\", \"desc\": \"couldn't hold writes\"}}";

  private final ServerSocketChannel server = ServerSocketChannel.open(StandardProtocolFamily.UNIX);
  volatile String thaw = HELD;
  volatile boolean frozen;
  volatile String system = "debian";
  volatile boolean refuses;
  final AtomicInteger freezes = new AtomicInteger();

  /// A freeze is answered once this is complete.
  volatile CompletableFuture<Boolean> flushed = CompletableFuture.completedFuture(true);

  SimulatedAgent(Path socket) throws IOException {
    server.bind(UnixDomainSocketAddress.of(socket));
    LibvirtDaemon.give(socket);
    Thread.ofPlatform().daemon().start(this::serve);
  }

  /// Starts the domain `web` with this agent, on an image outside the pools.
  void startGuest(LibvirtDaemon daemon, LibvirtBed bed) throws IOException {
    Cli cli = bed.cli;
    Path image = bed.folder.resolve("web.qcow2");
    cli.ok("disk", "create", "p/empty", "32M");
    cli.ok("disk", "export", "empty", image.toString());
    LibvirtDaemon.give(image);
    daemon.defineGuest("web", "", image);
    String channel = "<channel type='unix'>";
    bed.store(
        bed.stored("web")
            .replace(
                channel,
                channel
                    + "<source mode='connect' path='%s'/>".formatted(bed.folder.resolve("agent"))));
    bed.virsh("start", "web");
    daemon.console("web").awaitProgress();
  }

  private void serve() {
    try (SocketChannel client = server.accept()) {
      Thread.ofPlatform().daemon().start(this::serve);
      BufferedReader lines = new BufferedReader(Channels.newReader(client, ISO_8859_1));
      for (String line = lines.readLine(); line != null; line = lines.readLine()) {
        client.write(ISO_8859_1.encode(answer(line) + "\n"));
      }
    } catch (IOException _) {
      // The test has ended.
    }
  }

  private String answer(String request) {
    if (request.contains("guest-sync")) {
      return "{\"return\": %s}".formatted(request.replaceFirst(".*\"id\":(\\d+).*", "$1"));
    }
    if (request.contains("guest-get-fsinfo")) {
      return "{\"return\": [{\"name\": \"C\", \"mountpoint\": \"C:\", \"type\": \"NTFS\","
          + " \"disk\": []}]}";
    }
    if (request.contains("guest-fsfreeze-thaw")) {
      String answer = frozen ? thaw : NOT_FROZEN;
      frozen = false;
      return answer;
    }
    if (request.contains("guest-get-osinfo")) {
      return "{\"return\": {\"id\": \"%s\"}}".formatted(system);
    }
    if (request.contains("guest-fsfreeze-freeze")) {
      frozen = !refuses;
      freezes.incrementAndGet();
      flushed.join();
      return refuses ? TIMED_OUT : HELD;
    }
    return HELD;
  }

  @Override
  public void close() throws IOException {
    server.close();
  }
}
