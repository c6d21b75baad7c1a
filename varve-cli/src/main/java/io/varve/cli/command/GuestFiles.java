// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.Terminal;
import io.varve.cli.UsageException;
import io.varve.cli.io.Tool;
import java.io.Closeable;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.TimeUnit;

/// The files of an ext file system behind an NBD address: nbdfuse makes a file of the disk, and
/// debugfs reads it.
final class GuestFiles implements Closeable {
  private static final int SECONDS = 10;

  private final Tool reader;
  private final Process disk;
  private final Path folder;
  private final long start;

  private GuestFiles(Tool reader, Process disk, Path folder, long start) {
    this.reader = reader;
    this.disk = disk;
    this.folder = folder;
    this.start = start;
  }

  /// @param start of the file system on the disk
  /// @throws UsageException if a program is missing
  static GuestFiles open(String uri, long start, Terminal terminal) throws IOException {
    Tool reader = require("debugfs", "e2fsprogs", terminal).bytewise();
    Tool maker = require("nbdfuse", "libnbd-bin", terminal);
    Path folder = Files.createTempDirectory("varve-files");
    Process disk =
        new ProcessBuilder(List.of(maker.program().toString(), "-r", folder.toString(), uri))
            .redirectErrorStream(true)
            .start();
    GuestFiles files = new GuestFiles(reader, disk, folder, start);
    try {
      files.awaitDisk();
      return files;
    } catch (IOException | RuntimeException e) {
      files.close();
      throw e;
    }
  }

  private static Tool require(String name, String packaged, Terminal terminal) {
    return Tool.find(name, terminal.variable("PATH"))
        .orElseThrow(() ->
            new UsageException(
                "this needs the program " + name, "install it: apt install " + packaged));
  }

  private Path file() {
    return folder.resolve("nbd");
  }

  private void awaitDisk() throws IOException {
    try {
      for (int i = 0; i < SECONDS * 50 && !Files.exists(file()); i++) {
        if (disk.waitFor(20, TimeUnit.MILLISECONDS)) {
          break;
        }
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
    if (!Files.exists(file())) {
      disk.destroy();
      throw new IOException(
          "nbdfuse does not show the disk: "
              + new String(disk.getInputStream().readAllBytes()).strip());
    }
  }

  /// One word of a command of debugfs.
  static String quoted(String word) {
    return '"' + word.replace("\"", "\"\"") + '"';
  }

  /// Output of debugfs for people. It comes with a character for each byte, since the names of a
  /// guest may have any encoding.
  static String readable(String bytes) {
    return new String(bytes.getBytes(StandardCharsets.ISO_8859_1), StandardCharsets.UTF_8);
  }

  /// Gives debugfs a command. Its errors are part of the answer: it ends with 0 all the same.
  String tell(String command) throws IOException {
    return run("-R", command);
  }

  /// Gives debugfs several commands, as a script.
  String tell(List<String> commands) throws IOException {
    Path script = Files.createTempFile("varve-files", null);
    try {
      return run("-f", Files.write(script, commands).toString());
    } finally {
      Files.delete(script);
    }
  }

  private String run(String option, String value) throws IOException {
    String text = reader.must(option, value, file() + "?offset=" + start);
    // The first line is the name of the program.
    return text.substring(text.indexOf('\n') + 1);
  }

  @Override
  public void close() throws IOException {
    // It takes its file system away.
    disk.destroy();
    try {
      disk.waitFor(SECONDS, TimeUnit.SECONDS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
    Files.delete(folder);
  }
}
