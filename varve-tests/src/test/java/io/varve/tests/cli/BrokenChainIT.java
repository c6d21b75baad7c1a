// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.QemuTools;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// A disk that cannot be read is told by whatever looks at it.
@Tag("slow")
class BrokenChainIT {
  private static final Pattern WAY = Pattern.compile("varve ((?:snapshot|disk) .*)");

  @TempDir Path folder;
  private Cli varve = new Cli(Path.of("."));
  private Path base = Path.of("");

  /// `gold@v1` and `gold@v2`, with the clone `web` on the first.
  @BeforeEach
  void clones() {
    varve = new Cli(folder.resolve("home"));
    varve.ok("pool", "create", "main", folder.resolve("main").toString());
    varve.ok("disk", "create", "main/gold", "8M");
    varve.ok("snapshot", "create", "gold@v1");
    varve.ok("snapshot", "create", "gold@v2");
    varve.ok("clone", "fast", "gold@v1", "web");
    varve.ok("disk", "create", "main/other", "8M");
    base = file("snapshot", "gold@v1");
  }

  private Path file(String group, String name) {
    return Path.of(varve.ok(group, "show", name, "--json").json().get("file").asString());
  }

  private void assertTold(String disk, String problem) {
    assertThat(varve.ok("disk", "list", "main").out())
        .containsPattern("main/" + disk + " .*!.*\\n +! .*" + problem);
    assertThat(varve.ok("disk", "show", disk).out())
        .containsPattern("problem +.*" + problem)
        .contains(base.getFileName().toString());
    assertThat(varve.run("check", disk).code()).isNotZero();
  }

  @Test
  void aMissingBase() throws IOException {
    Path kept = Files.move(base, folder.resolve("kept"));
    assertTold("web", "missing");
    assertTold("gold", "missing");
    assertThat(varve.run("check", "web").err()).contains(base + " is missing", "varve doctor main");
    String reading = varve.run("disk", "read", "web", "0", "8").err();
    assertThat(reading).contains("missing", "varve doctor main").doesNotContain("rebase");
    assertThat(varve.ok("disk", "list", "main").out()).doesNotContainPattern("main/other .*!");
    Files.move(kept, base);
    assertThat(varve.ok("disk", "list", "main").out()).doesNotContain("!");
    varve.ok("check", "web");
  }

  @Test
  void leaksOfAFrozenLayerGoByTheCureOfTheCheck() throws IOException {
    Files.setPosixFilePermissions(base, PosixFilePermissions.fromString("rw-r--r--"));
    try (RandomAccessFile file = new RandomAccessFile(base.toFile(), "rw")) {
      // A cluster behind all others, counted in the first refcount block.
      long end = Math.ceilDiv(file.length(), 65536);
      file.seek(48);
      file.seek(file.readLong());
      file.seek(file.readLong() + 2 * end);
      file.writeShort(1);
      file.setLength((end + 1) * 65536);
    }
    Files.setPosixFilePermissions(base, PosixFilePermissions.fromString("r--r--r--"));
    Cli.Result check = varve.run("check", "web");
    assertThat(check.code()).isEqualTo(3);
    assertThat(check.out()).contains("varve doctor main --deep --fix");
    varve.ok("doctor", "main", "--deep", "--fix");
    assertThat(varve.ok("check", "web").out()).doesNotContain("doctor");
  }

  /// As by a VM that was started with the path of yesterday.
  @Test
  void aSnapshotThatAVmHasWrittenTo() throws IOException {
    Files.setPosixFilePermissions(base, PosixFilePermissions.fromString("rw-r--r--"));
    QemuTools.require().io(base, List.of("write -P 9 0 64k"));
    String problem = "modified by another program after it was taken, last on 20";
    assertThat(varve.ok("snapshot", "list", "gold").out())
        .containsOnlyOnce(problem)
        .containsPattern("@v1 +!.*\\n +! " + problem);
    assertThat(varve.ok("snapshot", "show", "gold@v1").out()).contains(problem);
    assertThat(varve.ok("snapshot", "show", "gold@v2").out()).doesNotContain(problem);
    Cli.Result check = varve.run("check", "web");
    assertThat(check.code()).isEqualTo(2);
    assertThat(check.out()).contains("main/gold@v1: " + problem);
    assertThat(varve.ok("--yes", "snapshot", "revert", "gold@v1").out()).contains(problem);
    assertThat(varve.ok("--yes", "snapshot", "revert", "gold@v2").out()).doesNotContain("note");
  }

  /// What stands by itself is still there, and so is the empty part of what does not.
  @Test
  void aLostBaseIsGivenUpAsTheCureSays() throws IOException {
    Files.delete(base);
    varve.ok("--yes", "pool", "rescan", "main");
    varve.ok("disk", "read", "other", "0", "8");
    assertThat(varve.ok("disk", "list", "main").out()).contains("main/other");
    assertThat(varve.run("disk", "read", "web", "0", "8").code()).isNotZero();
  }

  /// Types what the doctor names, before and after a rescan, until nothing is wrong.
  @ParameterizedTest
  @ValueSource(strings = {"disk show mail", "snapshot show mail@v1", "snapshot show mail@v2"})
  void theDoctorNamesTheWayOnWithoutALostFile(String lost) throws IOException {
    for (boolean rescanned : List.of(false, true)) {
      varve.ok("disk", "create", "main/mail", "8M");
      varve.ok("snapshot", "create", "mail@v1");
      varve.ok("disk", "write", "mail", "0", "--pattern", "1", "--length", "1M");
      varve.ok("snapshot", "create", "mail@v2");
      varve.ok("disk", "write", "mail", "1M", "--pattern", "2", "--length", "1M");
      String[] words = lost.split(" ");
      Files.delete(file(words[0], words[2]));
      if (rescanned) {
        varve.ok("--yes", "pool", "rescan", "main");
      }
      for (int i = 0; varve.run("doctor", "main", "--fix").code() != 0; i++) {
        assertThat(i).as("cures in a row").isLessThan(3);
        String told = varve.run("doctor", "main").out();
        Matcher way = WAY.matcher(told);
        assertThat(way.find()).as(told).isTrue();
        varve.ok(("--yes " + way.group(1)).split(" "));
      }
      if (varve.ok("disk", "list", "main").out().contains("main/mail ")) {
        varve.ok("snapshot", "create", "mail@next");
        varve.ok("disk", "delete", "mail", "--with-snapshots", "--yes");
      }
    }
  }

  @Test
  void anotherImageInThePlaceOfABase() throws IOException {
    Files.copy(file("disk", "other"), base, StandardCopyOption.REPLACE_EXISTING);
    assertTold("web", "another image");
    assertTold("gold", "another image");
    assertThat(varve.run("check", "web").out()).contains("another image");
  }

  @Test
  void anotherImageInThePlaceOfTheActiveLayer() throws IOException {
    base = file("disk", "web");
    Files.copy(file("disk", "other"), base, StandardCopyOption.REPLACE_EXISTING);
    assertTold("web", "another image");
    varve.ok("check", "gold");
  }
}
