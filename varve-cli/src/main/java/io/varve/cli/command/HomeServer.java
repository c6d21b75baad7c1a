// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.ApiException;
import io.varve.api.Client;
import io.varve.api.Problem;
import io.varve.api.system.SystemOperations;
import io.varve.api.system.SystemRequest;
import io.varve.cli.Main;
import io.varve.engine.file.PrivateFiles;
import io.varve.ops.io.SystemdUnit;
import io.varve.server.client.ServeLink;
import io.varve.server.remote.ApiClient;
import io.varve.server.remote.NotConnectedException;
import java.io.File;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.locks.LockSupport;
import org.jspecify.annotations.Nullable;

/// Starts the server of a home, for the commands that leave one running.
final class HomeServer {
  private static final SystemdUnit UNIT = SystemdUnit.SERVER;
  private static final Duration START_TIMEOUT = Duration.ofMinutes(2);

  private HomeServer() {}

  /// A client of the server, which is started first if it is not running: as the packaged unit
  /// where that applies, and otherwise as a detached process.
  static Client start(Session session, Path home) throws IOException {
    Client running = answering(home);
    if (running != null) {
      return running;
    }
    Path log = home.resolve("serve.log");
    Process process = null;
    String where = "journalctl -u varve-serve";
    if (UNIT.existsFor(home)) {
      if (!UNIT.systemctl("enable", "--now")) {
        throw failed(where);
      }
      session.note("varve: started varve-serve.service, and enabled it at boot");
    } else {
      where = log.toString();
      process = detach(session, log);
      session.note("varve: started a server (process %d, log %s)".formatted(process.pid(), log));
      session.note("varve: start it again after a reboot: varve serve");
    }
    session.looking("starting the server");
    long start = System.nanoTime();
    while (System.nanoTime() - start < START_TIMEOUT.toNanos()) {
      // Read first: a process may exit because another server has just started.
      boolean exited = process != null && !process.isAlive();
      running = answering(home);
      if (running != null) {
        return running;
      }
      if (exited) {
        break;
      }
      LockSupport.parkNanos(Duration.ofMillis(50).toNanos());
    }
    throw failed(where);
  }

  /// Makes the packaged unit start at boot, also if the server was started by hand.
  static void enableAtBoot(Session session, Path home) throws IOException {
    if (!UNIT.existsFor(home) || UNIT.systemctl("is-enabled")) {
      return;
    }
    if (!UNIT.systemctl("enable")) {
      throw new ApiException(
          Problem.of(
              503,
              "no-server",
              "the disks are served now, but the server will not start at boot",
              "Run as root: systemctl enable " + UNIT.unit()));
    }
    session.note("varve: enabled varve-serve.service at boot");
  }

  /// A client of the running server, or null.
  private static @Nullable Client answering(Path home) throws IOException {
    Path socket = ServeLink.homeSocket(home);
    if (socket == null) {
      return null;
    }
    ApiClient server = ApiClient.local(socket);
    try {
      server.send(SystemOperations.VERSION, new SystemRequest());
      return server;
    } catch (NotConnectedException _) {
      return null;
    }
  }

  private static Process detach(Session session, Path log) throws IOException {
    List<String> command = new ArrayList<>(List.of("setsid"));
    String launcher = System.getProperty("varve.launcher");
    if (launcher != null) {
      command.add(launcher);
    } else {
      command.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
      command.add("--enable-native-access=ALL-UNNAMED");
      command.addAll(List.of("-cp", System.getProperty("java.class.path"), Main.class.getName()));
    }
    Path named = session.options().home;
    if (named != null) {
      command.addAll(List.of("--home", named.toString()));
    }
    command.add("serve");
    PrivateFiles.open(log).close();
    ProcessBuilder builder = new ProcessBuilder(command);
    builder.environment().clear();
    builder.environment().putAll(session.terminal().environment());
    return builder
        .redirectInput(new File("/dev/null"))
        .redirectErrorStream(true)
        .redirectOutput(ProcessBuilder.Redirect.appendTo(log.toFile()))
        .start();
  }

  private static ApiException failed(String log) {
    return new ApiException(
        Problem.of(503, "no-server", "the server did not start", "See its log: " + log));
  }
}
