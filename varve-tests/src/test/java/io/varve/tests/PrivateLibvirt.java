// SPDX-License-Identifier: Apache-2.0
package io.varve.tests;

import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.varve.testkit.Await;
import io.varve.testkit.DaemonLogs;
import io.varve.testkit.Tiers;
import io.varve.testkit.ToolRun;
import io.varve.testkit.Tools;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/// The namespaces of `dev/full-guest/private-libvirt`. They have their own `qemu:///system` and
/// `/var/lib`, and QEMU runs as an unprivileged user.
public final class PrivateLibvirt implements AutoCloseable {
  private final Process process;
  private final long init;

  public PrivateLibvirt(Path folder) throws IOException {
    Tiers.require("libvirt");
    List.of("libvirtd", "virsh", "nsenter", "qemu-system-x86_64").forEach(Tools::require);
    assumeTrue(
        ToolRun.of(List.of("unshare", "--mount", "--net", "true")).exit() == 0
            || "true".equals(System.getenv("CI")),
        "a system daemon needs root");
    Path state = Files.createDirectory(folder.resolve("libvirt"));
    Path log = folder.resolve("libvirt.log");
    DaemonLogs.watch(log);
    String script = Checkout.root().resolve("dev/full-guest/private-libvirt").toString();
    // It ends when its standard input is closed.
    process =
        new ProcessBuilder(script, state.toString(), "sh", "-c", "touch /run/ready; read -r _")
            .redirectErrorStream(true)
            .redirectOutput(log.toFile())
            .start();
    Await.until("libvirtd", () -> Files.exists(state.resolve("run/ready")));
    init = process.children().findFirst().orElseThrow().pid();
  }

  /// The command that runs a script there. Its only child is the shell.
  public List<String> command(String script) {
    return List.of("nsenter", "-t", Long.toString(init), "-m", "-n", "-p", "sh", "-ec", script);
  }

  public ToolRun run(String script) throws IOException {
    return ToolRun.of(command("unset VARVE_HOME LIBVIRT_DEFAULT_URI\n" + script));
  }

  /// Returns the output of a script that must succeed.
  public String sh(String script) throws IOException {
    return run(script).ok().out();
  }

  @Override
  public void close() throws IOException {
    process.getOutputStream().close();
    process.onExit().join();
  }
}
