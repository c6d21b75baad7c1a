// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import io.varve.catalog.SqliteCatalog;
import io.varve.engine.EngineConfig;
import io.varve.engine.Varve;
import io.varve.testkit.ToolRun;
import java.io.BufferedReader;
import java.io.Closeable;
import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/// A server in a process of its own, to be killed.
final class ServerProcess implements Closeable {
  private final Process process;

  /// What it said until it could be used.
  final List<String> said = new ArrayList<>();

  ServerProcess(Path home, Path sockets) throws IOException {
    process = java(ServerProcess.class, home.toString(), sockets.toString());
    BufferedReader out = process.inputReader();
    for (String line = out.readLine(); !"ready".equals(line); line = out.readLine()) {
      if (line == null) {
        throw new AssertionError("the server has ended: " + said);
      }
      said.add(line);
    }
  }

  /// Starts a class of the tests as a program.
  static Process java(Class<?> main, String... arguments) throws IOException {
    List<String> command =
        new ArrayList<>(
            List.of(
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "--enable-native-access=ALL-UNNAMED",
                "-cp",
                System.getProperty("java.class.path")));
    if (System.getProperty("varve.iterations", "").isBlank()) {
      // It lives for seconds, and the second compiler would take most of its time.
      command.addAll(List.of("-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"));
    }
    command.add(main.getName());
    command.addAll(List.of(arguments));
    return new ProcessBuilder(command).redirectError(Redirect.INHERIT).start();
  }

  /// Serves until its standard input ends.
  public static void main(String[] arguments) throws IOException {
    Path home = Path.of(arguments[0]);
    ServeOptions options =
        new ServeOptions(
            Path.of(arguments[1]),
            home,
            null,
            line -> {
              System.out.println(line);
              System.err.println(line);
            });
    RunningVerbs verbs = new RunningVerbs();
    try (Varve varve =
            Varve.open(EngineConfig.of(home, SqliteCatalog.open(home.resolve("catalog.db"))));
        DiskServer server =
            DiskServer.start(
                varve,
                options,
                words -> {
                  throw new AssertionError(words);
                },
                verbs)) {
      System.out.println("ready");
      while (System.in.read() >= 0) {
        Thread.ofPlatform().daemon().start(() -> server.runJobs(System.err::println));
      }
    }
  }

  /// Has it look for jobs now.
  void nudge() throws IOException {
    process.getOutputStream().write(0);
    process.getOutputStream().flush();
  }

  /// Files and sockets that it has open.
  long descriptors() throws IOException {
    try (var open = Files.list(Path.of("/proc", Long.toString(process.pid()), "fd"))) {
      return open.count();
    }
  }

  /// Bytes of its own memory, without pages of files.
  long memory() throws IOException {
    Path status = Path.of("/proc", Long.toString(process.pid()), "status");
    return Files.readAllLines(status).stream()
        .filter(line -> line.startsWith("RssAnon:"))
        .mapToLong(line -> Long.parseLong(line.replaceAll("\\D", "")) << 10)
        .sum();
  }

  /// Makes it hang, or go on.
  void hang(boolean now) throws IOException {
    ToolRun.of(List.of("kill", now ? "-STOP" : "-CONT", String.valueOf(process.pid()))).ok();
  }

  /// Kills it as by `kill -9`.
  void kill() throws IOException {
    process.destroyForcibly();
    awaitEnd();
  }

  private void awaitEnd() throws IOException {
    try {
      process.waitFor();
    } catch (InterruptedException e) {
      throw new IOException(e);
    }
  }

  /// Lets it end in order.
  @Override
  public void close() throws IOException {
    process.getOutputStream().close();
    awaitEnd();
  }
}
