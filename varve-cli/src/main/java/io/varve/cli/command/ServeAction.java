// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.engine.ProgressListener;
import io.varve.engine.Varve;
import io.varve.engine.VarveHome;
import io.varve.engine.text.Count;
import io.varve.server.DiskServer;
import io.varve.server.ServeOptions;
import io.varve.server.client.ServeLink;
import io.varve.server.runtime.ServerLog;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve serve`: runs the disk and API server.
@Command(
    name = "serve",
    description = {
      "Serves disks to VMs over NBD and vhost-user-blk, and the HTTP API.",
      "Runs until it is stopped. Without --https it listens only on Unix sockets. Reads stay fast",
      "on long backing chains. All other commands keep working, also on disks that a VM has open.",
      "",
      "The server exports the disks that it exported before, and those that the arguments name: a",
      "disk, all disks of a pool, or those that match a pattern (* and ?). Use 'varve attach' and",
      "'varve detach' to add and remove exports while it runs. VMs reconnect after a restart.",
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  varve serve                # the disks attached before",
      "  varve serve main           # all disks of the pool main",
      "  varve serve 'main/web-*'",
      "  varve serve --https 0.0.0.0:8443",
      "  systemctl enable --now varve-serve",
    })
final class ServeAction extends Action {
  @Parameters(
      arity = "0..*",
      paramLabel = "DISK|POOL|PATTERN",
      description = "also export these, now and after restarts")
  List<String> words = new ArrayList<>();

  @Option(
      names = "--listen",
      paramLabel = "DIR",
      description =
          "directory of the sockets (default: /run/varve or $$XDG_RUNTIME_DIR/varve; with --home,"
              + " its subdirectory run)")
  @Nullable Path folder;

  @Option(
      names = "--group",
      paramLabel = "GROUP",
      description = "also let members of this group connect, such as libvirt-qemu")
  @Nullable String group;

  @Mixin HttpsFlags https = new HttpsFlags();

  @Override
  void run(Session session) throws IOException, InterruptedException {
    serve(session, _ -> {});
  }

  /// Runs when the server answers on its API socket.
  interface Ready {
    void accept(Path socket) throws IOException;
  }

  /// Runs the server until the program is stopped.
  void serve(Session session, Ready ready) throws IOException, InterruptedException {
    if (session.options().server != null) {
      session.requireLocal();
    }
    Path home = VarveHome.resolve(session.options().home, session.terminal().environment());
    Path sockets =
        folder != null
            ? folder.toAbsolutePath().normalize()
            : SocketFolder.choose(session.options().home, home, session.terminal().environment());
    ServeOptions options =
        new ServeOptions(
            sockets,
            home,
            group,
            line -> log(session, line),
            words,
            session.terminal().clock(),
            https.options());
    CountDownLatch asked = new CountDownLatch(1);
    CountDownLatch ended = new CountDownLatch(1);
    Thread hook = new Thread(() -> end(asked, ended));
    try (Varve varve =
            EngineStart.open(session.options().home, session.terminal(), ProgressListener.NONE);
        DiskServer server = DiskServer.start(varve, options)) {
      Runtime.getRuntime().addShutdownHook(hook);
      log(
          session,
          // Scripts wait for the word "serves".
          "serves %s at %s".formatted(Count.of(server.exports().list().size(), "disk"), sockets));
      server.ready();
      ready.accept(sockets.resolve(ServeLink.SOCKET));
      asked.await();
      log(session, "stopping");
    } finally {
      ended.countDown();
    }
  }

  /// Shutdown hook: delays the exit until the server has flushed its disks.
  private static void end(CountDownLatch asked, CountDownLatch ended) {
    asked.countDown();
    try {
      ended.await();
    } catch (InterruptedException _) {
      Thread.currentThread().interrupt();
    }
  }

  private static synchronized void log(Session session, String line) {
    String priority = logsToJournal(session) ? "<" + ServerLog.priority(line) + ">" : "";
    session.terminal().err().println(priority + "varve serve: " + line);
  }

  /// Child processes inherit `JOURNAL_STREAM`, so it must be compared with standard error.
  private static boolean logsToJournal(Session session) {
    String stream = session.terminal().environment().get("JOURNAL_STREAM");
    Path error = Path.of("/proc/self/fd/2");
    try {
      return stream != null
          && stream.equals(
              Files.getAttribute(error, "unix:dev") + ":" + Files.getAttribute(error, "unix:ino"));
    } catch (IOException _) {
      // The line names its level anyway.
      return false;
    }
  }
}
