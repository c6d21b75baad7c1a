// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.promise;

import io.varve.server.etcd.EtcdLauncher;
import io.varve.testkit.Await;
import java.io.IOException;
import java.nio.file.Path;
import java.time.InstantSource;
import org.junit.jupiter.api.Assumptions;

/// The hosts `h1` and `h2` in subfolders of one folder, each with a loopback address.
final class TwoHosts implements AutoCloseable {
  final Path folder;
  final Loopback loopback;
  final Host h1;
  final Host h2;

  TwoHosts(Path folder, InstantSource clock) throws IOException {
    Assumptions.assumeTrue(
        "true".equals(System.getenv("CI")) || EtcdLauncher.program() != null, "needs etcd");
    this.folder = folder;
    this.h1 = Host.named("h1", folder.resolve("h1"), clock);
    this.h2 = Host.named("h2", folder.resolve("h2"), clock);
    this.loopback = new Loopback();
  }

  String address(int host) {
    return loopback.network() + host;
  }

  void serve() throws IOException {
    h1.serve();
    h2.serve();
  }

  /// Waits until `h2` has added the shared pool.
  void awaitPool() throws IOException {
    Await.until("the pool on h2", () -> h2.varve().run("pool", "show", "main").code() == 0);
  }

  /// Also stops the etcd that a server has started, which outlives it.
  @Override
  public void close() throws IOException {
    try (loopback;
        h1) {
      h2.close();
    } finally {
      String argument = "--data-dir=" + folder.toRealPath() + "/";
      for (ProcessHandle child : ProcessHandle.current().children().toList()) {
        if (child.info().commandLine().orElse("").contains(argument)) {
          child.destroyForcibly();
          child.onExit().join();
        }
      }
    }
  }
}
