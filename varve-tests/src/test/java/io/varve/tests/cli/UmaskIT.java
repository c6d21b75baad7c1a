// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// The modes of what Varve creates do not depend on the umask.
@Tag("slow")
class UmaskIT {
  @TempDir Path folder;

  /// Runs in a process of its own, which has the umask.
  public static void main(String[] arguments) {
    Cli varve = new Cli(Path.of("home").toAbsolutePath());
    """
    pool create main srv/main
    pool create vault srv/vault
    pool create san . --kind external
    disk create san/db 1M
    disk create main/web 1M
    snapshot create web@one
    clone fast web@one fast
    clone full web@one full
    disk export web export.qcow2
    disk import main/imported export.qcow2
    replica send main/web vault
    scrub main
    """
        .lines()
        .forEach(line -> varve.ok(line.split(" ")));
  }

  @ParameterizedTest
  @ValueSource(strings = {"000", "077"})
  void guestDataIsPrivateAndDirectoriesAreTraversable(String umask) throws IOException {
    ToolRun.of(
            List.of(
                "sh",
                "-c",
                "umask %s && cd \"$0\" && exec \"$@\"".formatted(umask),
                folder.toString(),
                System.getProperty("java.home") + "/bin/java",
                "-XX:TieredStopAtLevel=1",
                "--enable-native-access=ALL-UNNAMED",
                "-cp",
                System.getProperty("java.class.path"),
                UmaskIT.class.getName()))
        .ok();
    try (Stream<Path> files = Files.walk(folder)) {
      assertThat(files.filter(file -> file.toString().matches(".*(\\.qcow2|/checksums/.*)")))
          .hasSizeGreaterThan(8)
          .allSatisfy(file -> assertThat(mode(file)).isIn("rw-------", "r--------"));
    }
    try (Stream<Path> files = Files.walk(folder.resolve("srv"))) {
      assertThat(files.filter(Files::isDirectory))
          .allSatisfy(file -> assertThat(mode(file)).isEqualTo("rwxr-xr-x"));
    }
  }

  @Test
  void theLauncherCreatesNothingThatOthersCanWrite() throws IOException {
    ToolRun.of(
            List.of(
                "sh",
                "-c",
                "umask 000 && cd \"$0\" && exec \"$1\" --home home pool create main main",
                folder.toString(),
                System.getProperty("varve.home") + "/bin/varve"))
        .ok();
    assertThat(folder.resolve("home/catalog.db")).exists();
    try (Stream<Path> files = Files.walk(folder)) {
      assertThat(files).allSatisfy(file -> assertThat(mode(file)).doesNotMatch(".*w."));
    }
  }

  private static String mode(Path file) throws IOException {
    return PosixFilePermissions.toString(Files.getPosixFilePermissions(file));
  }
}
