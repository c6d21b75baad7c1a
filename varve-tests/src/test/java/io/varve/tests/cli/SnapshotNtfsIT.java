// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.net.URI;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

@Tag("interop")
class SnapshotNtfsIT {
  private static final int PART = 2 << 20;

  @TempDir static Path shared;
  private static Cli varve;
  private static byte[] ntfs;

  @TempDir Path folder;

  @BeforeAll
  static void fill() throws IOException {
    assumeTrue(
        "true".equals(System.getenv("CI")) || "root".equals(System.getProperty("user.name")),
        "needs root");
    varve = new Cli(shared.resolve("home"));
    varve.ok("pool", "create", "main", shared.resolve("pool").toString());
    ntfs = NtfsImage.make(shared);
    snapshot("win", ntfs);
  }

  private static void snapshot(String disk, byte[] bytes) throws IOException {
    varve.ok(
        "disk",
        "import",
        disk,
        Files.write(shared.resolve(disk), bytes).toString(),
        "--format",
        "raw");
    varve.ok("snapshot", "create", disk + "@then");
  }

  private static String list(String path) {
    Cli.Result result = varve.run("snapshot", "files", "win@then", path, "-H", "-p");
    return result.out() + result.err();
  }

  private Cli.Result copy(String path) {
    return varve.run("snapshot", "files", "win@then", path, "--to", folder + "/out");
  }

  @AfterEach
  void noProgramStays() {
    assertThat(ProcessHandle.current().descendants().map(each -> each.info().toString()))
        .noneMatch(each -> each.contains("varve-files"));
  }

  @Test
  void filesComeOutOfADirtyVolume() throws IOException {
    assertThat(list("/Users")).contains("pipe|\t");
    assertThat(copy("/Users").out()).contains("left out", "/Users/pipe");
    Path file =
        Path.of(URI.create(URI.create(folder.toUri() + "out/Jörg/日本%20😀").toASCIIString()));
    assertThat(file).hasContent("as it was");
    assertThat(Files.getLastModifiedTime(file).toMillis()).isEqualTo(1_000_000_000_000L);
  }

  @Test
  void namesNeedNotBeAscii() {
    assumeTrue(
        "UTF-8".equals(System.getProperty("sun.jnu.encoding")), "needs the launcher's locale");
    assertThat(list("/Users/Jörg")).isEqualTo("日本 😀\t9\n");
  }

  @Test
  void pathsStayInTheGuest() {
    assertThat(list("/../links/junction/pipe")).isEqualTo("pipe|\t0\n");
    assertThat(list("/links/host/ntfs.raw")).contains("no such file");
    assertThat(list("/links/loop/")).contains("symbolic links");
  }

  @Test
  void linksAndJunctionsAreCopiedAsLinks() throws IOException {
    assertThat(copy("/links").err()).isEmpty();
    assertThat(Files.readSymbolicLink(folder.resolve("out/junction"))).hasToString("/Users");
    assertThat(Files.readSymbolicLink(folder.resolve("out/host"))).isEqualTo(shared);
  }

  @Test
  void anUnreadableFileFailsTheCopyButNotItsNeighbours() {
    assertThat(copy("/packed").err()).contains("incomplete", "/packed/compact");
    assertThat(folder.resolve("out/plain")).exists();
  }

  @Test
  void anUnreplayedLogIsReported() throws IOException {
    snapshot("running", NtfsImage.withOpenLog(ntfs));
    assertThat(varve.ok("snapshot", "files", "running@then").err())
        .contains("NTFS journal ($LogFile) was not replayed");
    assertThat(varve.ok("snapshot", "files", "win@then", "--json").json().path("journal"))
        .hasToString("\"clean\"");
  }

  @Test
  void theOnlyExtPartitionStaysTheDefault() throws IOException {
    ToolRun.of(List.of("mke2fs", "-q", folder + "/ext", "2M")).ok();
    ByteBuffer disk = ByteBuffer.allocate(3 * PART).order(ByteOrder.LITTLE_ENDIAN);
    disk.put(450, (byte) 7).putInt(454, PART / 512).put(PART, ntfs);
    disk.put(466, (byte) 0x83)
        .putInt(470, 2 * PART / 512)
        .put(2 * PART, Files.readAllBytes(folder.resolve("ext")));
    snapshot("both", disk.putShort(510, (short) 0xaa55).array());
    assertThat(varve.ok("snapshot", "files", "both@then").out()).contains("lost+found/");
    assertThat(varve.ok("snapshot", "files", "both@then", "--partition=1").out())
        .contains("Users/");
    assertThat(varve.refused(2, "snapshot", "files", "both@then", "--partition=3").err())
        .contains("1 (NTFS), 2 (ext)");
  }

  @Test
  void aMissingOrRefusedProgramHasACure() throws IOException {
    script("nbdfuse", "echo \"$2\" >\"$0.point\"; exec nbdfuse \"$@\"");
    Cli bare = new Cli(shared.resolve("home"), Map.of("PATH", folder.toString()));
    assertThat(bare.refused(2, "snapshot", "files", "win@then").err())
        .contains("apt install ntfs-3g");
    script("ntfs-3g", "echo 'Error opening the volume: Permission denied'; exit 19");
    assertThat(bare.refused(2, "snapshot", "files", "win@then").err()).contains("as root");
    assertThat(Path.of(Files.readString(folder.resolve("nbdfuse.point")).strip()).getParent())
        .doesNotExist();
  }

  private void script(String name, String line) throws IOException {
    Files.setAttribute(
        Files.writeString(folder.resolve(name), "#!/bin/sh\n" + line), "unix:mode", 0700);
  }
}
