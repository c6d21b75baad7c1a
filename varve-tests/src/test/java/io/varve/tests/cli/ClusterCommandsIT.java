// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.ToolRun;
import io.varve.tests.Checkout;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.locks.LockSupport;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// The set-up commands on hosts without systemd, where they leave a detached server and etcd.
@Tag("cluster")
class ClusterCommandsIT {
  private static final Pattern PROCESS = Pattern.compile("started a server \\(process (\\d+)");

  @TempDir Path folder;
  private final List<ProcessHandle> started = new ArrayList<>();

  @AfterEach
  void stop() {
    for (ProcessHandle process : started) {
      List<ProcessHandle> children = process.descendants().toList();
      process.destroyForcibly();
      children.forEach(ProcessHandle::destroyForcibly);
    }
    started.forEach(ClusterCommandsIT::awaitExit);
  }

  /// A zombie counts as exited: the first process of a container may never reap it.
  private static void awaitExit(ProcessHandle process) {
    for (int i = 0; process.isAlive() && process.info().command().isPresent(); i++) {
      assertThat(i).isLessThan(3000);
      LockSupport.parkNanos(10_000_000);
    }
  }

  private ToolRun varve(String host, String input, String arguments) throws IOException {
    Path home = Files.createDirectories(folder.resolve(host));
    Files.writeString(home.resolve("host-name"), host);
    List<String> command =
        new ArrayList<>(
            List.of(System.getProperty("varve.home") + "/bin/varve", "--home", home.toString()));
    command.addAll(List.of(arguments.split(" ", -1)));
    ToolRun run = ToolRun.of(command, folder, input);
    Matcher server = PROCESS.matcher(run.err());
    if (server.find()) {
      ProcessHandle.of(Long.parseLong(server.group(1))).ifPresent(started::add);
    }
    return run;
  }

  @Test
  void eachHostNeedsOneCommand() throws IOException {
    Assumptions.assumeTrue(
        "true".equals(System.getenv("CI")) || Files.exists(Path.of("/usr/bin/etcd")), "needs etcd");
    // The port on 127.0.0.1 reserves the same and the next three on this test's own addresses.
    try (ServerSocket reserved = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
      int port = reserved.getLocalPort();
      String address = " --port %d --address 127.%d.%d.".formatted(port, port >> 8, port & 0xff);
      assertThat(varve("h1", "", "cluster token").err()).contains("in no cluster");
      assertThat(varve("h1", "", "cluster create --address h1").exit()).isEqualTo(2);
      assertThat(started).isEmpty();

      String created = varve("h1", "", "cluster create" + address + 1).ok().out();
      ProcessHandle server = started.getFirst();
      ProcessHandle etcd = server.children().findFirst().orElseThrow();
      started.add(etcd);
      assertThat(created.lines().toList().getLast()).matches("varve-join-[\\w-]+");
      assertThat(varve("h2", created, "cluster join -" + address + 2).ok().out())
          .containsPattern("h1 .* host +yes +up")
          .containsPattern("h2 .* host +no +up")
          .contains("quorum: yes");

      String metrics = varve("h2", "", "metrics").ok().out();
      Path rules = Checkout.root().resolve("varve-dist/src/main/prometheus/varve.rules.yml");
      assertThat(Pattern.compile("varve_cluster_\\w+").matcher(Files.readString(rules)).results())
          // It needs a VM; see VmRecordsIT.
          .filteredOn(name -> !name.group().equals("varve_cluster_vm_failed"))
          .isNotEmpty()
          .allSatisfy(name -> assertThat(metrics).containsPattern("\n" + name.group() + "[ {]"));

      server.destroyForcibly();
      awaitExit(server);
      ToolRun alone = varve("h1", "", "cluster status");
      assertThat(alone.exit()).isEqualTo(1);
      assertThat(alone.err()).contains("server is not running", "cure:");
      varve("h2", "", "cluster token").ok();

      varve("h2", "", "cluster leave").ok();
      assertThat(varve("h1", "", "cluster leave").ok().out()).contains("h1 has left");
      awaitExit(etcd);
    }
  }
}
