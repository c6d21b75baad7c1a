// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;

import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.SwitchOrder;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.vm.FileGuards;
import io.varve.vm.qmp.ScriptedServer.Script;
import java.io.IOException;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class QmpVmTest {
  /// A VM without disks, which takes every order.
  private static final Script EMPTY =
      peer -> {
        String id = peer.greet();
        while (peer.last() != null && !id.equals("none")) {
          peer.say(
              "{\"return\": %s, \"id\": %s}"
                  .formatted(peer.last().matches(".*(query-|qom-list).*") ? "[]" : "{}", id));
          id = ScriptedServer.idOf(peer.hear());
        }
      };

  private static final String NODE =
      """
      {"node-name": "%s", "drv": "%s", "file": "/pool/old.qcow2", "detect_zeroes": "off",
       "ro": false, "cache": {"direct": false, "no-flush": false}, "image": {"virtual-size": 512}}\
      """
          .replace('\n', ' ');

  private static final String STATISTICS =
      """
      {"device": "vda", "qdev": "/machine/vda", "node-name": "top", "parent": {"node-name": "f"}}\
      """;

  private static final Map<String, String> ANSWERS =
      Map.of(
          "query-named-block-nodes",
          "\"return\": [%s, %s]"
              .formatted(NODE.formatted("top", "qcow2"), NODE.formatted("f", "file")),
          "query-blockstats",
          "\"return\": [" + STATISTICS + "]",
          "query-status",
          "\"return\": {}",
          "query-migrate",
          "\"return\": {}",
          "human-monitor-command",
          "\"return\": \"Cannot change the option 'varve'\"",
          "blockdev-add",
          "\"error\": {\"class\": \"GenericError\","
              + " \"desc\": \"Could not open '/pool/new.qcow2': Permission denied\"}");

  /// A VM with one disk, which a guard of its host keeps from every other file.
  private static final Script GUARDED =
      peer -> {
        String id = peer.greet();
        while (!id.equals("none")) {
          String order = peer.last().replaceFirst(".*\"execute\":\"([^\"]+)\".*", "$1");
          String answer = ANSWERS.getOrDefault(order, "\"return\": []");
          peer.say("{%s, \"id\": %s}".formatted(answer, id));
          id = ScriptedServer.idOf(peer.hear());
        }
      };

  @TempDir Path folder;

  /// The process behind the socket is that of this test.
  @Test
  void aFileThatTheHostDeniesToQemuIsNamedWithWhatHelps() throws IOException {
    VmDisk disk = new VmDisk("vda", Path.of("/pool/old.qcow2"), true);
    NewLayer layer = new NewLayer(disk, Path.of("/pool/new.qcow2"), UUID.randomUUID());
    try (ScriptedServer server = new ScriptedServer(folder, GUARDED);
        QmpVm vm = new QmpVm(Monitor.connect(server.path(), Patience.USUAL), new SecureRandom())) {
      assertThatExceptionOfType(VmException.class)
          .isThrownBy(() -> vm.switchTo(List.of(layer), SwitchOrder.PLAIN))
          .withMessageContaining("Permission denied")
          .satisfies(e ->
              assertThat(e.cure())
                  .isEqualTo(FileGuards.of(Path.of("/proc/self")).cure(Path.of("/pool")))
                  .contains("/pool"));
    }
  }

  @Test
  void theGuestWaitsForOneLookAtItsDisksBetweenTwoOrders() throws IOException {
    try (ScriptedServer server = new ScriptedServer(folder, EMPTY);
        Monitor monitor = Monitor.connect(server.path(), Patience.USUAL);
        QmpVm vm = new QmpVm(monitor, new SecureRandom())) {
      vm.files();
      vm.disks();
      vm.disks();
      vm.nonFileDisks();
      assertThat(looks(server)).isEqualTo(1);

      monitor.ask("blockdev-add");
      vm.files();
      assertThat(looks(server)).as("own files stay").isEqualTo(1);
      vm.disks();
      assertThat(looks(server)).isEqualTo(2);
    }
  }

  private static long looks(ScriptedServer server) {
    return server.heard.stream().filter(line -> line.contains("query-blockstats")).count();
  }
}
