// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.promise;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.Await;
import io.varve.testkit.ToolRun;
import io.varve.testkit.UnixSocket;
import io.varve.tests.cli.Cli;
import java.io.BufferedReader;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Stream;
import tools.jackson.databind.JsonNode;

/// A virtualization host in one folder: a Varve home, QEMU processes and `varve serve`. It reaches
/// Varve only through the command line and the server's sockets.
final class Host implements AutoCloseable {
  private final Path folder;
  private final Cli varve;
  private final Map<String, IdleQemu> vms = new HashMap<>();
  private Thread server;

  Host(Path folder, InstantSource clock) {
    this.folder = folder;
    this.varve = new Cli(folder.resolve("home"), Map.of(), clock);
  }

  /// A host whose identity is the same on every machine.
  static Host named(String name, Path folder, InstantSource clock) throws IOException {
    Files.writeString(Files.createDirectories(folder.resolve("home")).resolve("host-name"), name);
    return new Host(folder, clock);
  }

  static Host named(String name, Path folder) throws IOException {
    return named(name, folder, InstantSource.system());
  }

  Path folder() {
    return folder;
  }

  Cli varve() {
    return varve;
  }

  /// Runs a command line that must succeed. Its words are separated by single blanks.
  Cli.Result ok(String line) {
    Cli.Result result = varve.run(line.split(" "));
    assertThat(result.code()).as("varve %s: %s%s", line, result.out(), result.err()).isZero();
    return result;
  }

  JsonNode json(String line) {
    return ok(line + " --json").json();
  }

  /// The path of a disk's active layer.
  String file(String disk) {
    return ok("disk path " + disk).out().stripTrailing();
  }

  /// The NBD URI of a served disk, `POOL/DISK`.
  String uri(String disk) {
    return "nbd+unix:///%s?socket=%s".formatted(disk, folder.resolve("run/nbd.sock"));
  }

  Path apiSocket() {
    return folder.resolve("run/varve-api.sock");
  }

  Path monitor(String vm) {
    return folder.resolve(vm + ".qmp");
  }

  /// @param words disks that QEMU opens as files, `nbd:POOL/DISK` for served ones, and `incoming`
  ///   for a VM that waits for its memory
  void startVm(String name, String... words) throws IOException {
    List<String> disks = new ArrayList<>();
    List<String> options = new ArrayList<>();
    for (String word : words) {
      if (word.equals("incoming")) {
        options.addAll(List.of("-incoming", "defer"));
      } else {
        disks.add(word.startsWith("nbd:") ? uri(word.substring(4)) : file(word));
      }
    }
    vms.put(name, IdleQemu.start(folder, name, disks, options.toArray(String[]::new)));
  }

  void stopVm(String name) {
    vms.remove(name).close();
  }

  /// Starts `varve serve` and waits until its API answers.
  void serve(String... words) throws IOException {
    String[] command =
        Stream.concat(Stream.of("serve", "--listen", folder + "/run"), Stream.of(words))
            .toArray(String[]::new);
    AtomicReference<Cli.Result> result = new AtomicReference<>();
    server = Thread.ofPlatform().name("varve serve").start(() -> result.set(varve.run(command)));
    UnixSocket.await(apiSocket(), server::isAlive);
    if (!server.isAlive()) {
      throw new AssertionError("varve serve has ended: " + result.get().err());
    }
    curl(List.of("--fail", "http://varve/api/v1/exports"));
  }

  /// Like [#serve], and also waits for the HTTPS listener, which starts after the Unix socket.
  void serveHttps(String address) throws IOException {
    serve("--https", address);
    List<String> probe =
        List.of("curl", "--noproxy", "*", "--cacert", certificate(), "https://" + address);
    Await.until(address, () -> ToolRun.of(probe).exit() == 0);
  }

  String certificate() {
    return folder.resolve("home/tls/server.crt").toString();
  }

  String curl(List<String> arguments) throws IOException {
    return ToolRun.of(curlCommand(arguments)).ok().out();
  }

  /// Like [#curl], but disconnects after the first server-sent event.
  String firstEvent(List<String> arguments) throws IOException {
    List<String> command = curlCommand(arguments);
    command.addAll(List.of("--no-buffer", "--max-time", "120"));
    Process curl = new ProcessBuilder(command).redirectErrorStream(true).start();
    try (BufferedReader lines = curl.inputReader(UTF_8)) {
      StringBuilder response = new StringBuilder();
      for (String line = ""; !line.startsWith("data:") && (line = lines.readLine()) != null; ) {
        response.append(line).append("\r\n");
      }
      return response.toString();
    } finally {
      curl.destroy();
    }
  }

  private List<String> curlCommand(List<String> arguments) {
    List<String> command = new ArrayList<>(List.of("curl", "-sS", "--noproxy", "*"));
    command.addAll(List.of("--unix-socket", apiSocket().toString()));
    command.addAll(arguments);
    return command;
  }

  void stopServer() throws IOException {
    if (server != null) {
      server.interrupt();
      try {
        server.join();
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        throw new IOException(e);
      }
      server = null;
    }
  }

  @Override
  public void close() throws IOException {
    vms.values().forEach(IdleQemu::close);
    vms.clear();
    stopServer();
  }
}
