// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.QemuTools;
import java.io.BufferedReader;
import java.io.Closeable;
import java.io.EOFException;
import java.io.IOException;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.Channels;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/// A daemonized QEMU without a guest OS. The test has a monitor of its own, and makes the guest's
/// requests through it.
final class BareQemu implements Closeable {
  private static final JsonMapper JSON = new JsonMapper();

  private final ProcessHandle process;
  private final SocketChannel channel;
  private final BufferedReader replies;
  private final List<String> events = new ArrayList<>();

  /// @param folder QEMU's start directory
  /// @param arguments separated by spaces; they include Varve's monitor
  BareQemu(Path folder, String arguments) throws IOException {
    QemuTools.require();
    Path own = folder.resolve("own.qmp");
    Path pid = folder.resolve("qemu.pid");
    String command =
        "qemu-system-x86_64 -accel tcg -m 16 -nodefaults -no-user-config -display none -daemonize"
            + " -pidfile %s -qmp unix:%s,server=on,wait=off %s".formatted(pid, own, arguments);
    Path log = folder.resolve("qemu.log");
    Process parent =
        new ProcessBuilder(command.strip().split("\\s+"))
            .directory(folder.toFile())
            .redirectErrorStream(true)
            .redirectOutput(log.toFile())
            .start();
    assertThat(parent.onExit().join().exitValue()).as(Files.readString(log)).isZero();
    process = ProcessHandle.of(Long.parseLong(Files.readString(pid).strip())).orElseThrow();
    channel = SocketChannel.open(UnixDomainSocketAddress.of(own));
    replies = new BufferedReader(Channels.newReader(channel, StandardCharsets.UTF_8));
    replies.readLine();
    ask("qmp_capabilities");
  }

  JsonNode ask(String command) throws IOException {
    return ask(command, "{}");
  }

  /// @param arguments JSON, in which QEMU accepts single quotes
  JsonNode ask(String command, String arguments) throws IOException {
    String request = "{'execute': '%s', 'arguments': %s}\n".formatted(command, arguments);
    channel.write(ByteBuffer.wrap(request.getBytes(StandardCharsets.UTF_8)));
    JsonNode reply = read();
    while (reply.has("event")) {
      reply = read();
    }
    assertThat(reply.has("return")).as("%s: %s", request, reply).isTrue();
    return reply.get("return");
  }

  private JsonNode read() throws IOException {
    String line = replies.readLine();
    if (line == null) {
      throw new EOFException("QEMU has exited");
    }
    JsonNode message = JSON.readTree(line);
    if (message.has("event")) {
      events.add(message.get("event").asString());
    }
    return message;
  }

  /// Waits for an event, which may have arrived since the last wait.
  void awaitEvent(String name) throws IOException {
    while (!events.contains(name)) {
      read();
    }
    events.clear();
  }

  String human(String command) throws IOException {
    return ask("human-monitor-command", "{'command-line': '%s'}".formatted(command)).asString();
  }

  /// Runs a qemu-io command through the first disk's device, as its guest would.
  void io(String command) throws IOException {
    String device = ask("query-block").get(0).get("qdev").asString();
    assertThat(human("qemu-io -d %s \"%s\"".formatted(device, command))).isEmpty();
  }

  String status() throws IOException {
    return ask("query-status").get("status").asString();
  }

  /// Makes QEMU close its images and exit.
  void quit() throws IOException {
    channel.write(ByteBuffer.wrap("{'execute': 'quit'}".getBytes(StandardCharsets.UTF_8)));
    // It closes its monitors after its images.
    while (replies.readLine() != null) {}
  }

  @Override
  public void close() throws IOException {
    process.destroyForcibly();
    channel.close();
  }
}
