// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.snapshot.DiskTree;
import io.varve.api.snapshot.SnapshotNode;
import io.varve.cli.Terminal;
import java.io.ByteArrayOutputStream;
import java.io.InputStream;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import picocli.CommandLine;

class TreeTextTest {
  private static final List<SnapshotNode> NODES =
      List.of(
          Nodes.snapshot("monday", null, 3),
          Nodes.snapshot("tuesday", "monday", 1),
          Nodes.here("tuesday"),
          Nodes.snapshot("plan-b", "monday", 0),
          Nodes.clone("desk", "monday"));

  private static Session session(boolean unicode) {
    Root root =
        new Root(
            new Terminal(
                InputStream.nullInputStream(),
                new ByteArrayOutputStream(),
                new ByteArrayOutputStream(),
                Terminal.Tty.NONE,
                unicode ? Map.of("LANG", "C.UTF-8") : Map.of()));
    root.exact = true;
    return Session.of(new CommandLine(root).getCommandSpec());
  }

  private static DiskTree tree(List<SnapshotNode> nodes) {
    return new DiskTree("main/shop", true, null, nodes);
  }

  private static String drawn(boolean unicode, List<SnapshotNode> nodes) {
    return String.join("\n", new TreeText(session(unicode), false, false).forPeople(tree(nodes)))
        + "\n";
  }

  @Test
  void drawsTheTreeUpToWhereYouAre() {
    assertThat(drawn(true, NODES))
        .isEqualTo(
            """
            main/shop             KIND     TAKEN                    DATA   INDEX  ON HOST
            @monday               storage  2026-03-01T10:20:30Z  1048576  196608  1245184
            ├─ @tuesday           storage  2026-03-01T10:20:30Z  1048576  196608  1245184
            │  └─ ● you are here  active                            4096   65536    69632
            ├─ @plan-b            storage  2026-03-01T10:20:30Z  1048576  196608  1245184
            └─ clone desk         clone                          1048576  196608  1245184
            """);
  }

  @Test
  void drawsInAsciiForOtherLocales() {
    assertThat(drawn(false, NODES)).contains("|  `- * you are here").contains("`- clone desk");
  }

  @Test
  void namesADeletedLayerByItsReaders() {
    List<SnapshotNode> nodes =
        List.of(Nodes.retired("old", null, 2), Nodes.here("old"), Nodes.clone("desk", "old"));
    assertThat(drawn(true, nodes)).contains("(deleted, still read by 2)").contains("retired");
  }

  @Test
  void drawsManyClonesAsOneLine() {
    List<SnapshotNode> nodes = new ArrayList<>(List.of(Nodes.snapshot("monday", null, 101)));
    nodes.add(Nodes.here("monday"));
    for (int i = 1; i <= 100; i++) {
      nodes.add(Nodes.clone("desk-%03d".formatted(i), "monday"));
    }
    assertThat(drawn(true, nodes).lines())
        .hasSize(4)
        .last()
        .asString()
        .startsWith("└─ 100 clones: desk-001 to desk-100")
        .contains("104857600");
    assertThat(new TreeText(session(true), true, false).forPeople(tree(nodes))).hasSize(103);
  }

  @Test
  void givesScriptsOneLineANode() {
    assertThat(new TreeText(session(true), false, false).forScripts(tree(NODES)))
        .hasSize(5)
        .startsWith(
            "main/shop\tmonday\t-\tstorage\tsnapshot\t2026-03-01T10:20:30Z\t1048576\t196608"
                + "\t1245184\t-\t-\t-")
        .contains(
            "main/shop\t-\ttuesday\t-\there\t2026-03-01T10:20:30Z\t4096\t65536\t69632\t-\t-\t-");
  }
}
