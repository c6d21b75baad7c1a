// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.vm.Freeze;
import io.varve.testkit.LibvirtDaemon;
import java.io.BufferedReader;
import java.io.Closeable;
import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.Channels;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import tools.jackson.databind.JsonNode;

/// A domain whose agent answers as that of Windows does. A Linux guest only opens the agent's port,
/// because libvirt waits for that.
@Tag("libvirt")
@Tag("guest")
class LapsedFreezeIT {
  private static final String HELD = "{\"return\": 1}";
  private static final String NOT_FROZEN = "{\"return\": 0}";
  private static final String TIMED_OUT =
      "{\"error\": {\"class\": \"GenericError\", \"desc\": \"couldn't hold writes\"}}";

  /// Both QEMU and libvirt connect to it.
  private static final class Agent implements Closeable {
    private final ServerSocketChannel server =
        ServerSocketChannel.open(StandardProtocolFamily.UNIX);
    private volatile String thaw = HELD;
    private volatile boolean frozen;

    Agent(Path socket) throws IOException {
      server.bind(UnixDomainSocketAddress.of(socket));
      LibvirtDaemon.give(socket);
      Thread.ofPlatform().daemon().start(this::serve);
    }

    private void serve() {
      try (SocketChannel client = server.accept()) {
        Thread.ofPlatform().daemon().start(this::serve);
        BufferedReader lines = new BufferedReader(Channels.newReader(client, ISO_8859_1));
        for (String line = lines.readLine(); line != null; line = lines.readLine()) {
          client.write(ISO_8859_1.encode(answer(line) + "\n"));
        }
      } catch (IOException _) {
        // The test has ended.
      }
    }

    private String answer(String request) {
      if (request.contains("guest-sync")) {
        return "{\"return\": %s}".formatted(request.replaceFirst(".*\"id\":(\\d+).*", "$1"));
      }
      if (request.contains("guest-get-fsinfo")) {
        return "{\"return\": [{\"name\": \"C\", \"mountpoint\": \"C:\", \"type\": \"NTFS\","
            + " \"disk\": []}]}";
      }
      if (request.contains("guest-fsfreeze-thaw")) {
        String answer = frozen ? thaw : NOT_FROZEN;
        frozen = false;
        return answer;
      }
      frozen |= request.contains("guest-fsfreeze-freeze");
      return HELD;
    }

    @Override
    public void close() throws IOException {
      server.close();
    }
  }

  private int snapshots;

  private void requireReached(Cli cli, String expected, String options) {
    String command = "vm snapshot web@s%d --json --quiesce %s".formatted(++snapshots, options);
    JsonNode taken = cli.ok(command.strip().split(" ")).json();
    assertThat(taken.get("reached").asString()).as(command).isEqualTo(expected);
    assertThat(taken.toString().contains(Freeze.LAPSED)).isEqualTo(expected.equals("crash"));
    JsonNode recorded = cli.ok("vm", "show", "web", "--json").json().get("snapshots");
    assertThat(recorded.get(recorded.size() - 1).get("reached").asString()).isEqualTo(expected);
  }

  @Test
  void aFreezeThatHasLapsedIsNotRecordedAsQuiesced() throws IOException {
    try (LibvirtDaemon daemon = LibvirtDaemon.start();
        LibvirtBed bed = new LibvirtBed(daemon);
        Agent agent = new Agent(bed.folder.resolve("agent"))) {
      Cli cli = bed.cli;
      Path image = bed.folder.resolve("web.qcow2");
      cli.ok("disk", "create", "p/empty", "32M");
      cli.ok("disk", "export", "empty", image.toString());
      LibvirtDaemon.give(image);
      daemon.defineGuest("web", "", image);
      String channel = "<channel type='unix'>";
      bed.store(
          bed.stored("web")
              .replace(
                  channel,
                  channel
                      + "<source mode='connect' path='%s'/>"
                          .formatted(bed.folder.resolve("agent"))));
      bed.virsh("start", "web");
      daemon.console("web").awaitProgress();

      cli.ok("vm", "protect", daemon.uri() + "#web", "--leave-disks", "--keep", "7d", "--yes");
      requireReached(cli, "quiesced", "");
      agent.thaw = TIMED_OUT;
      requireReached(cli, "crash", "");

      cli.ok("vm", "delete", "web", "--yes");
      cli.ok("vm", "adopt", daemon.uri() + "#web", "--pool", "p", "--yes");
      requireReached(cli, "crash", "");
      requireReached(cli, "crash", "--freeze-timeout 30s");
      agent.thaw = NOT_FROZEN;
      requireReached(cli, "crash", "--freeze-timeout 30s");
      agent.thaw = HELD;
      requireReached(cli, "quiesced", "");
      requireReached(cli, "quiesced", "--freeze-timeout 30s");

      bed.define("cold", "<devices>" + bed.diskXml("cold", "vda") + "</devices>");
      for (String thaw : List.of(HELD, TIMED_OUT)) {
        agent.thaw = thaw;
        JsonNode group =
            cli.ok("vm", "snapshot", "web,cold@s" + ++snapshots, "--quiesce", "--json").json();
        assertThat(group.at("/vms/0/reached").asString())
            .isEqualTo(thaw.equals(HELD) ? "quiesced" : "crash");
        assertThat(agent.frozen).isFalse();
      }
    }
  }
}
