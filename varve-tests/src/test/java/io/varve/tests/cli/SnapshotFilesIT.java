// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Instant;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

@Tag("interop")
class SnapshotFilesIT {
  @TempDir Path folder;

  private Path files;
  private Path out;
  private Cli varve;

  @BeforeEach
  void fill() throws IOException {
    files = Files.createDirectories(folder.resolve("files/etc"));
    Files.writeString(files.resolve("old name"), "as it was");
    out = folder.resolve("out");
  }

  private Path image() throws IOException {
    return image("^inline_data");
  }

  private Path image(String features) throws IOException {
    Path image = folder.resolve("ext.raw");
    ToolRun.of(List.of("truncate", "-s", "16M", image.toString())).ok();
    ToolRun.of(
            List.of(
                "mke2fs",
                "-q",
                "-O",
                features,
                "-d",
                files.getParent().toString(),
                image.toString()))
        .ok();
    return image;
  }

  private void snapshot(Path image) throws IOException {
    varve = new Cli(folder.resolve("home"));
    varve.ok("pool", "create", "main", folder.resolve("pool").toString());
    varve.ok("disk", "import", "shop", image.toString(), "--format", "raw");
    varve.ok("snapshot", "create", "shop@then");
  }

  private String list(String path) throws IOException {
    return varve.ok("snapshot", "files", "shop@then", path, "-H", "-p").out();
  }

  private String copy(String path, Path to) throws IOException {
    return varve.ok("snapshot", "files", "shop@then", path, "--to", to.toString()).out();
  }

  private String refusal(String path, Path to) throws IOException {
    return varve.run("snapshot", "files", "shop@then", path, "--to", to.toString()).err();
  }

  @Test
  void singleFilesComeOutOfASnapshot() throws IOException {
    snapshot(image());
    assertThat(varve.ok("snapshot", "files", "shop@then", "/etc", "-H", "-p").out())
        .isEqualTo("old name\t9\n");
    Path file = folder.resolve("copy");
    varve.ok("snapshot", "files", "shop@then", "/etc/old name", "--to", file.toString());
    assertThat(file).hasContent("as it was");
    Path all = folder.resolve("all");
    varve.ok("snapshot", "files", "shop@then", "/etc", "--to", all.toString());
    assertThat(all.resolve("old name")).hasContent("as it was");
  }

  @Test
  void filesHaveTheirModificationTime() throws IOException {
    Files.setLastModifiedTime(
        files.resolve("old name"), FileTime.from(Instant.parse("2020-02-03T04:05:00Z")));
    snapshot(image());

    assertThat(varve.ok("snapshot", "files", "shop@then", "/etc", "--json").out())
        .contains("2020-02-03T04:05:00Z");
  }

  @Test
  void aDownloadIsTheFileOrElseATarArchive() throws IOException {
    Files.createSymbolicLink(
        files.resolve("link"), Files.writeString(folder.resolve("host"), "of the host"));
    Files.writeString(Files.createDirectory(files.resolve("-C")).resolve("inner"), "deep");
    ToolRun.of(List.of("mkfifo", files.resolve("pipe").toString())).ok();
    snapshot(image());

    assertThat(download("/etc/old name").out()).isEqualTo("as it was");
    assertThat(download("/etc/link").out()).contains("ustar").doesNotContain("of the host");
    assertThat(download("/etc/-C").out()).contains("-C/inner", "deep");
    var all = download("/etc/");
    assertThat(all.out())
        .contains("etc/old name", "as it was", "etc/-C/inner", "etc/link")
        .doesNotContain("of the host");
    assertThat(all.err()).contains("left out special file", "pipe");
  }

  private Cli.Result download(String path) throws IOException {
    return varve.ok("snapshot", "files", "shop@then", path, "--stdout");
  }

  @Test
  void aLinkStaysALink() throws IOException {
    Path outside = folder.resolve("x".repeat(80));
    Files.createSymbolicLink(files.resolve("link"), outside);
    snapshot(image());
    copy("/etc/link", out);
    assertThat(Files.readSymbolicLink(out)).isEqualTo(outside);
    assertThat(refusal("/etc/old name", out)).contains("already exists");
    assertThat(outside).doesNotExist();
    assertThat(list("/etc")).contains("link@\t");
  }

  @Test
  @Tag("slow")
  void linksWithinAPathLeadToFilesOfTheGuest() throws IOException {
    Files.createSymbolicLink(files.resolve("here"), Path.of("/etc"));
    Files.createSymbolicLink(files.resolve("loop"), Path.of("loop"));
    snapshot(image());
    assertThat(refusal("/etc/loop/x", out)).contains("symbolic links");
    copy("/etc/here/../.", out);
    assertThat(out.resolve("etc/old name")).hasContent("as it was");
    assertThat(list("/etc/here/old name")).isEqualTo("old name\t9\n");
    assertThat(list("/lost+found")).isEmpty();
  }

  @Test
  void whatCannotBeCopiedIsNamed() throws IOException {
    ToolRun.of(List.of("mkfifo", files.resolve("pipe").toString())).ok();
    snapshot(image());
    assertThat(refusal("/etc/pipe", out)).contains("is a fifo");
    assertThat(refusal("/etc/old name", out.resolve("below"))).contains("no such directory");
    assertThat(copy("/", out)).contains("left out", "/etc/pipe");
  }

  @Test
  void everyUnreadableFileIsNamedAndTheOthersAreCopied() throws IOException {
    Files.writeString(files.resolve("first"), "1");
    Files.writeString(files.resolve("second"), "2");
    Path image = image();
    String damage = "sif /etc/first block[0] 99999999\nsif /etc/second block[0] 99999999\n";
    ToolRun.of(List.of("debugfs", "-w", image.toString()), folder, damage).ok();
    snapshot(image);
    assertThat(refusal("/etc", out)).contains("incomplete", "/etc/first", "/etc/second");
    assertThat(out.resolve("old name")).hasContent("as it was");
  }

  @Test
  void aNameMayHaveQuotesAndLines() throws IOException {
    Files.writeString(files.resolve("a\"b\nc"), "odd");
    snapshot(image());
    Path to = Files.createDirectory(folder.resolve("d\"e")).resolve("f");
    copy("/etc/a\"b\nc", to);
    assertThat(to).hasContent("odd");
    assertThat(list("/etc")).contains("a\"b");
  }

  @Test
  void aDamagedFolderIsNotCopiedThroughItsLink() throws IOException {
    Path outside = folder.resolve("outside");
    Files.createSymbolicLink(files.resolve("twin-1"), outside);
    Files.writeString(files.resolve("twin-2"), "of the guest");
    Path image = image();
    String bytes = Files.readString(image, StandardCharsets.ISO_8859_1);
    snapshot(
        Files.writeString(image, bytes.replace("twin-2", "twin-1"), StandardCharsets.ISO_8859_1));
    String refusal = refusal("/etc", out);
    assertThat(outside).doesNotExist();
    assertThat(refusal).contains("damaged");
  }

  @Test
  void aFileThatLiesInItsInodeKeepsItsLength() throws IOException {
    // UTF-8, and two names in Latin-1 that look alike as UTF-8.
    List<String> names = List.of("%C3%A4/%E2%82%AC", "%C3%A4/%E4", "%C3%A4/%f6");
    Files.createDirectory(below(files, "%C3%A4"));
    for (String name : names) {
      Files.writeString(below(files, name), name);
    }
    snapshot(image("inline_data"));
    copy("/etc/", out);
    copy("/etc/old name", out.resolve("single"));
    assertThat(out.resolve("old name")).hasSize(9);
    assertThat(out.resolve("single")).hasSize(9);
    for (String name : names) {
      assertThat(Files.readString(below(out, name))).isEqualTo(name);
    }
  }

  private static Path below(Path folder, String escaped) {
    return Path.of(URI.create(folder.toUri() + escaped));
  }
}
