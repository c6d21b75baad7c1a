// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.testkit.QemuGuest;
import java.io.BufferedReader;
import java.io.Closeable;
import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.Channels;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.regex.Pattern;

/// Stands between a client and a VM, and cuts every connection after so many lines of the client.
/// To the VM that is a client which was killed: the last order is carried out, and nothing follows.
///
/// The client loses the last answer. The VM may give it before its side is cut: QEMU 10 can crash
/// when a client leaves earlier, which took 26000 times here.
final class Scissors implements Closeable {
  /// Not counted: a cut after one of these leaves the same state as a cut before it. The queries
  /// that poll a migration or a job are counted, because the state moves on meanwhile.
  private static final Pattern QUERY =
      Pattern.compile("\"(query-(?!migrate\"|jobs)|qom-list|qom-get|human-monitor-command)");

  private final List<Closeable> open = new CopyOnWriteArrayList<>();
  private final Path monitor;
  private final String agent;
  private final String ownAgent;
  private int left;

  Scissors(Path folder, QemuGuest guest, int lines) throws IOException {
    left = lines;
    monitor = folder.resolve("cut-monitor-" + lines + "-" + System.nanoTime());
    agent = guest.agent().toString();
    ownAgent = folder.resolve("cut-agent-" + lines + "-" + System.nanoTime()).toString();
    stand(monitor, guest.monitor(0));
    stand(Path.of(ownAgent), guest.agent());
  }

  Path monitor() {
    return monitor;
  }

  /// True if the client sent fewer lines than that.
  synchronized boolean isWhole() {
    return left > 0;
  }

  private void stand(Path path, Path target) throws IOException {
    ServerSocketChannel server = ServerSocketChannel.open(StandardProtocolFamily.UNIX);
    open.add(server);
    server.bind(UnixDomainSocketAddress.of(path));
    start(() -> {
      while (true) {
        SocketChannel client = server.accept();
        open.add(client);
        SocketChannel vm = SocketChannel.open(UnixDomainSocketAddress.of(target));
        start(() -> orders(client, vm));
        start(() -> answers(client, vm));
      }
    });
  }

  private interface Work {
    void run() throws IOException;
  }

  private static void start(Work work) {
    Thread.ofPlatform()
        .daemon()
        .start(() -> {
          try {
            work.run();
          } catch (IOException _) {
            // Cut, or closed by one side.
          }
        });
  }

  private void orders(SocketChannel client, SocketChannel vm) throws IOException {
    boolean last = false;
    try (client) {
      BufferedReader orders = reader(client);
      for (String order = orders.readLine(); order != null && !last; order = orders.readLine()) {
        last = !QUERY.matcher(order).find() && isLast();
        write(vm, order);
      }
    } finally {
      if (!last) {
        vm.close();
      }
    }
  }

  private void answers(SocketChannel client, SocketChannel vm) throws IOException {
    try (vm) {
      BufferedReader answers = reader(vm);
      for (String answer = answers.readLine(); answer != null; answer = answers.readLine()) {
        if (isWhole()) {
          write(client, answer.replace(agent, ownAgent));
        } else if (answer.contains("\"return\"") || answer.contains("\"error\"")) {
          return;
        }
      }
    }
  }

  private synchronized boolean isLast() throws IOException {
    left--;
    if (left == 0) {
      close();
    }
    return left <= 0;
  }

  private static BufferedReader reader(SocketChannel channel) {
    // A byte 0xFF stays one.
    return new BufferedReader(Channels.newReader(channel, StandardCharsets.ISO_8859_1));
  }

  private static void write(SocketChannel channel, String line) throws IOException {
    ByteBuffer bytes = ByteBuffer.wrap((line + "\n").getBytes(StandardCharsets.ISO_8859_1));
    while (bytes.hasRemaining()) {
      channel.write(bytes);
    }
  }

  /// Cuts the client off.
  @Override
  public void close() throws IOException {
    for (Closeable each : open) {
      each.close();
    }
  }
}
