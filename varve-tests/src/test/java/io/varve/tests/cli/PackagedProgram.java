// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;

/// The program as it is packaged: started by its launcher, from modules, as a process of its own.
final class PackagedProgram {
  private final Path folder;
  private final Path launcher;

  /// How a line of bash ended.
  record Ran(int code, String out, String err) {}

  /// Skips the test where nothing is packaged.
  ///
  /// @param folder for the catalog, and what the program prints
  PackagedProgram(Path folder) {
    this.folder = folder;
    launcher = launcher();
  }

  /// Skips the test where nothing is packaged.
  static Path launcher() {
    String home = System.getProperty("varve.home", "");
    Path launcher = Path.of(home, "bin", "varve").toAbsolutePath();
    assumeTrue(Files.exists(launcher), "nothing is packaged in " + home);
    return launcher;
  }

  /// Runs a line of bash in which `varve` is the program.
  Ran bash(String line) throws IOException, InterruptedException {
    Path out = folder.resolve("out");
    Path err = folder.resolve("err");
    ProcessBuilder builder =
        new ProcessBuilder("bash", "-c", "varve() { bash '" + launcher + "' \"$@\"; }\n" + line)
            .redirectOutput(out.toFile())
            .redirectError(err.toFile());
    builder.environment().put("VARVE_HOME", folder.resolve("home").toString());
    Process process = builder.start();
    process.getOutputStream().close();
    assertThat(process.waitFor(2, TimeUnit.MINUTES)).isTrue();
    return new Ran(
        process.exitValue(),
        Files.readString(out, StandardCharsets.UTF_8),
        Files.readString(err, StandardCharsets.UTF_8));
  }

  /// Runs lines that must all succeed, and returns what they print.
  String ok(String lines) throws IOException, InterruptedException {
    Ran ran = bash("set -e\n" + lines);
    assertThat(ran.code()).as("%s%n%s", lines, ran.err()).isZero();
    return ran.out();
  }
}
