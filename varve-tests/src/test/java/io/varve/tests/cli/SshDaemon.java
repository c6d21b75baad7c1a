// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.Await;
import io.varve.testkit.DaemonLogs;
import io.varve.testkit.ToolRun;
import io.varve.testkit.Tools;
import java.io.Closeable;
import java.io.File;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.TimeUnit;

/// An sshd of the test's own, on a free port of the loopback, with keys that nobody else has. Its
/// one key may run one command, as `authorized_keys` of a backup host says it.
final class SshDaemon implements Closeable {
  private final Path folder;
  private final int port;
  private final Process process;

  private SshDaemon(Path folder, int port, Process process) {
    this.folder = folder;
    this.port = port;
    this.process = process;
  }

  /// @param command that the key may run
  static SshDaemon start(Path folder, String command) throws Exception {
    Path program = Tools.require("sshd");
    Files.createDirectories(folder);
    if (System.getProperty("user.name").equals("root")) {
      // Where the system's own sshd never ran since the start.
      Files.createDirectories(Path.of("/run/sshd"));
    }
    for (String key : List.of("host", "key")) {
      ToolRun.of(
              List.of(
                  "ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", "" + folder.resolve(key)))
          .ok();
    }
    int port;
    try (ServerSocket free = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
      port = free.getLocalPort();
    }
    Files.writeString(
        folder.resolve("authorized"),
        "restrict,command=\"%s\" %s"
            .formatted(command, Files.readString(folder.resolve("key.pub"))));
    Files.writeString(
        folder.resolve("known"),
        "[127.0.0.1]:%d %s".formatted(port, Files.readString(folder.resolve("host.pub"))));
    Files.writeString(
        folder.resolve("config"),
        """
        Port %d
        ListenAddress 127.0.0.1
        HostKey %s/host
        AuthorizedKeysFile %s/authorized
        PidFile none
        StrictModes no
        UsePAM no
        PasswordAuthentication no
        KbdInteractiveAuthentication no
        """
            .formatted(port, folder, folder));
    File log = folder.resolve("log").toFile();
    DaemonLogs.watch(log.toPath());
    Process process =
        new ProcessBuilder(
                program.toString(), "-D", "-e", "-f", folder.resolve("config").toString())
            .redirectErrorStream(true)
            .redirectOutput(log)
            .start();
    SshDaemon daemon = new SshDaemon(folder, port, process);
    daemon.await();
    return daemon;
  }

  private void await() {
    Await.until(
        "sshd listens",
        () -> {
          assertThat(process.isAlive()).as("sshd runs").isTrue();
          try (Socket _ = new Socket(InetAddress.getLoopbackAddress(), port)) {
            return true;
          } catch (IOException _) {
            return false;
          }
        });
  }

  /// What stands in VARVE_SSH.
  String client() {
    return "ssh -F none -T -i %s/key -o IdentitiesOnly=yes -o UserKnownHostsFile=%s/known"
        .formatted(folder, folder);
  }

  /// Like [#client], and every host and user name leads to this daemon.
  String clientForAnyName() {
    return "%s -o HostName=127.0.0.1 -p %d -l %s"
        .formatted(client(), port, System.getProperty("user.name"));
  }

  String place(String pool) {
    return "ssh://127.0.0.1:%d/%s".formatted(port, pool);
  }

  @Override
  public void close() throws IOException {
    process.destroy();
    try {
      process.waitFor(10, TimeUnit.SECONDS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IOException(e);
    }
  }
}
