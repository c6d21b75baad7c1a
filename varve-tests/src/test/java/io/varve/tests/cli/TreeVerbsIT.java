// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.QemuHolder;
import io.varve.testkit.QemuTools;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;

/// Verbs that change whose a state is, what it is called, and whether it is gone.
class TreeVerbsIT {
  @TempDir Path folder;
  private Cli varve = new Cli(Path.of("."));

  /// A disk that begins with B and a snapshot of it that begins with A.
  @BeforeEach
  void disk() {
    varve = new Cli(folder.resolve("home"));
    varve.ok("pool", "create", "main", folder.resolve("main").toString());
    varve.ok("disk", "create", "main/d", "16M");
    varve.ok("AA".getBytes(java.nio.charset.StandardCharsets.US_ASCII), "disk", "write", "d", "0");
    varve.ok("snapshot", "create", "d@one");
    varve.ok("BB".getBytes(java.nio.charset.StandardCharsets.US_ASCII), "disk", "write", "d", "0");
  }

  private String begin(String source) {
    return varve.ok("disk", "read", source, "0", "2").out();
  }

  /// Each file is sound to QEMU, and the chain of the disk reads as it should.
  private void askQemu(String disk, int value) throws IOException {
    QemuTools qemu = QemuTools.require();
    try (Stream<Path> files = Files.list(folder.resolve("main").resolve("layers"))) {
      for (Path file : files.toList()) {
        qemu.check(file).assertClean();
      }
    }
    qemu.io(file(disk), List.of("read -P " + value + " 0 2"));
  }

  @Test
  void aDiskIsRenamedAndARescanKnows() throws IOException {
    assertThat(varve.ok("disk", "rename", "main/d", "shop").out())
        .isEqualTo("disk main/shop: renamed from d\n");
    varve.refused(1, "disk", "show", "d");
    varve.refused(1, "disk", "rename", "shop", "shop");
    varve.refused(2, "disk", "rename", "shop", "a/b");
    varve.ok("pool", "forget", "main", "--with-disks", "--yes");
    varve.ok("pool", "rescan", folder.resolve("main").toString());
    assertThat(begin("shop") + begin("shop@one")).isEqualTo("BBAA");
    JsonNode back = varve.ok("disk", "mv", "shop", "d", "--json").json();
    assertThat(back.get("name").asString()).isEqualTo("d");
    askQemu("d", 'B');
  }

  /// The job of the first would take the second away itself.
  @Test
  void snapshotsOfSeveralDisksGoTogether() throws IOException {
    varve.ok("clone", "full", "d", "copy", "--instant");
    varve.ok("snapshot", "create", "copy@x");
    String taken = varve.ok("disk", "show", "d", "--json").json().get("parent").asString();
    assertThat(taken).startsWith("clone-copy-");
    assertThat(varve.ok("snapshot", "delete", "copy@x", "d@" + taken, "--yes").out())
        .contains("copy@x: ", "d@" + taken + ": ");
    varve.ok("job", "run");
    assertThat(varve.ok("job", "list").out()).contains("no unfinished jobs");
    assertThat(begin("copy") + begin("d")).isEqualTo("BBBB");
    askQemu("copy", 'B');
  }

  @Test
  void runningVmsKeepNoneOfTheVerbsAway() throws IOException {
    varve.ok("clone", "fast", "d@one", "trial");
    try (QemuHolder _ = QemuHolder.io(file("d"));
        QemuHolder _ = QemuHolder.io(file("trial"))) {
      varve.ok("disk", "rename", "d", "shop");
      varve.ok("clone", "promote", "trial");
      varve.ok("snapshot", "delete", "trial@one", "--grace", "1h", "--yes");
      varve.ok("snapshot", "undelete", "trial@one");
      varve.ok("pool", "rescan", "main", "--yes");
      varve.refused(1, "snapshot", "create", "shop@two");
    }
    assertThat(begin("shop") + begin("trial@one")).isEqualTo("BBAA");
    varve.ok("pool", "collect", "main");
    assertThat(folder.resolve("main").resolve("renamed")).isEmptyDirectory();
    askQemu("shop", 'B');
    askQemu("trial", 'A');
  }

  private Path file(String disk) {
    return Path.of(varve.ok("disk", "show", disk, "--json").json().get("file").asString());
  }

  @Test
  void aDeletedDiskComesBackBesideARunningClone() throws IOException {
    varve.ok("clone", "fast", "d@one", "trial");
    try (QemuHolder _ = QemuHolder.io(file("trial"))) {
      assertThat(
              varve.ok("disk", "delete", "d", "--with-snapshots", "--grace", "2h", "--yes").out())
          .contains("varve disk undelete main/d");
      varve.ok("pool", "rescan", "main", "--yes");
      JsonNode waits = varve.ok("disk", "list", "--deleted", "--json").json().get("deleted").get(0);
      assertThat(waits.get("snapshots").asInt()).isEqualTo(1);
      varve.ok("disk", "undelete", "d");
    }
    assertThat(begin("d") + begin("d@one") + begin("trial")).isEqualTo("BBAAAA");
    askQemu("d", 'B');
  }

  @Test
  void aDeletedSnapshotComesBackInTime() throws IOException {
    varve.refused(2, "snapshot", "delete", "d@one", "--grace", "soon", "--yes");
    assertThat(varve.ok("snapshot", "delete", "d@one", "--grace", "2h", "--yes").out())
        .contains("d@one: deleted; recoverable until ");
    varve.refused(1, "snapshot", "show", "d@one");
    assertThat(varve.ok("snapshot", "list", "--deleted", "-H").out()).startsWith("main/d@one\t");
    assertThat(varve.ok("snapshot", "list", "d").out()).contains("(deleted, recoverable)");
    JsonNode waits = varve.ok("snapshot", "list", "--deleted", "--json").json().get("deleted");
    assertThat(waits.get(0).get("until").asString()).endsWith("Z");
    assertThat(varve.ok("pool", "show", "main").out()).contains("varve pool collect main --now");
    varve.ok("pool", "forget", "main", "--with-disks", "--yes");
    varve.ok("pool", "rescan", folder.resolve("main").toString());
    assertThat(varve.ok("snapshot", "undelete", "d@one", "--as", "two").out())
        .isEqualTo("d@two: recovered, was d@one\n");
    assertThat(begin("d") + begin("d@two")).isEqualTo("BBAA");
    varve.refused(1, "snapshot", "undelete", "d@one");
    askQemu("d", 'B');
  }

  @Test
  void aPoolKeepsDeletedSnapshotsUntilToldOtherwise() throws IOException {
    varve.refused(2, "pool", "set", "main");
    JsonNode pool = varve.ok("pool", "set", "main", "--undelete-for", "1d", "--json").json();
    assertThat(pool.get("undeleteSeconds").asInt()).isEqualTo(86_400);
    assertThat(varve.ok("snapshot", "delete", "d@one", "--dry-run").out()).contains("for 1d");
    JsonNode gone = varve.ok("snapshot", "delete", "d@one", "--yes", "--json").json();
    assertThat(gone.get("how").asString()).isEqualTo("waiting");
    assertThat(gone.get("until").asString()).endsWith("Z");
    JsonNode account = varve.ok("pool", "show", "main", "--json").json().get("account");
    assertThat(account.get("waitingBytes").asLong()).isPositive();
    assertThat(varve.ok("pool", "collect", "main").out()).contains("0 retired layers removed");
    assertThat(varve.ok("pool", "collect", "main", "--now").out())
        .contains("1 retired layer removed");
    varve.refused(1, "snapshot", "undelete", "d@one");
    askQemu("d", 'B');
  }

  @Test
  void aCloneTakesThePlaceOfItsDisk() throws IOException {
    varve.ok("clone", "fast", "d@one", "trial");
    varve.refused(1, "clone", "promote", "d");
    assertThat(varve.ok("clone", "promote", "trial").out())
        .contains("disk main/trial: now owns 1 snapshot of main/d: @one");
    JsonNode back = varve.ok("clone", "promote", "d", "--json").json();
    assertThat(back.get("from").asString()).isEqualTo("main/trial");
    assertThat(back.get("taken").get(0).asString()).isEqualTo("one");
    varve.ok("clone", "promote", "trial");
    varve.ok("disk", "delete", "d", "--yes");
    varve.ok("disk", "rename", "trial", "d");
    assertThat(begin("d") + begin("d@one")).isEqualTo("AAAA");
    askQemu("d", 'A');
  }
}
