// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.vm.VmDisk;
import io.varve.vm.qmp.ScriptedServer.Script;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ChainLookTest {
  @TempDir Path folder;

  /// QEMU writes out the names of all layers for the questions that are missing here, and does
  /// nothing for its guest meanwhile.
  @Test
  void aDeepChainIsOpenedAnewWithoutALongAnswer() throws IOException {
    UUID id = UUID.randomUUID();
    Path layer = folder.resolve(id + ".qcow2");
    String top = BlockNode.nameOf(id);
    String statistics =
        """
        {"device": "vda", "qdev": "/machine/vda", "node-name": "%s", "parent": {"node-name": "%s"},
         "backing": {"node-name": "varve-old", "parent": {"node-name": "varve-old-f."},
         "backing": {"node-name": "#block7"}}}\
        """
            .formatted(top, top + BlockNode.FILE)
            .replace('\n', ' ');
    // The process behind the socket is that of this test.
    try (FileChannel _ =
            FileChannel.open(layer, StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE);
        ScriptedServer server = new ScriptedServer(folder, answering(statistics));
        Monitor monitor = Monitor.connect(server.path(), Patience.USUAL)) {
      assertThat(new ChainLook(monitor).at(new VmDisk("vda", layer, true), "merged.qcow2"))
          .isTrue();
      List<String> orders =
          server.heard.stream()
              .map(line -> line.replaceFirst(".*\"execute\":\"([^\"]+)\".*", "$1"))
              .filter(order -> order.startsWith("blockdev-") || order.contains("named"))
              .toList();
      assertThat(orders)
          .startsWith("blockdev-add", "blockdev-reopen", "blockdev-del")
          .doesNotContain("query-named-block-nodes");
      assertThat(server.heard).noneMatch(line -> line.contains("\"query-block\""));
      assertThat(server.heard).anyMatch(line -> line.contains("\"varve-old\""));
      assertThat(server.heard).noneMatch(line -> line.contains("#block7"));
    }
  }

  private static Script answering(String statistics) {
    return peer -> {
      String id = peer.greet();
      while (!id.equals("none")) {
        String result =
            switch (peer.last().replaceFirst(".*\"execute\":\"([^\"]+)\".*", "$1")) {
              case "query-blockstats" -> "[" + statistics + "]";
              case "query-cpus-fast", "query-chardev" -> "[]";
              case "qom-list" ->
                  "[{\"name\": \"%s\"}]".formatted(DiskSettings.objectOf("/machine/vda"));
              case "qom-get" -> "\"{\\\"stack\\\": [{}, {}]}\"";
              default -> "{}";
            };
        peer.say("{\"return\": %s, \"id\": %s}".formatted(result, id));
        id = ScriptedServer.idOf(peer.hear());
      }
    };
  }
}
