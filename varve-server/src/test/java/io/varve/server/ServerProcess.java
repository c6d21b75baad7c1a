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
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.locks.LockSupport;

/// A server in a process of its own, to be killed.
public final class ServerProcess implements Closeable {
  private final Process process;

  /// Its log so far.
  final List<String> said = new CopyOnWriteArrayList<>();

  private final Thread reader;

  /// @param words what it serves in addition to the home's list
  public ServerProcess(Path home, Path sockets, String... words) throws IOException {
    process =
        java(ServerProcess.class, home.toString(), sockets.toString(), String.join(" ", words));
    BufferedReader out = process.inputReader();
    for (String line = out.readLine(); !"ready".equals(line); line = out.readLine()) {
      if (line == null) {
        throw new AssertionError("the server has ended: " + said);
      }
      said.add(line);
    }
    reader = Thread.ofPlatform().daemon().start(() -> collect(out));
  }

  private void collect(BufferedReader out) {
    try {
      for (String line; (line = out.readLine()) != null; ) {
        said.add(line);
      }
    } catch (IOException _) {
      // A kill closes the stream.
    }
  }

  /// Waits for a line of its log.
  void awaitLog(String text) {
    for (int i = 0; said.stream().noneMatch(line -> line.contains(text)); i++) {
      if (i == 3000 || !reader.isAlive()) {
        throw new AssertionError("no '" + text + "' in the server's log: " + said);
      }
      LockSupport.parkNanos(10_000_000);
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
            },
            arguments[2].isEmpty() ? List.of() : List.of(arguments[2].split(" ", -1)));
    try (Varve varve =
            Varve.open(EngineConfig.of(home, SqliteCatalog.open(home.resolve("catalog.db"))));
        DiskServer server = DiskServer.start(varve, options)) {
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

  /// Sends SIGKILL. A process that hangs in a file system ends later.
  void signalKill() {
    process.destroyForcibly();
  }

  /// Kills it as by `kill -9`.
  public void kill() throws IOException {
    signalKill();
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
