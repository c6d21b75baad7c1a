// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class PrivateHomeTest {
  @TempDir Path home;

  @Test
  void aCommandThatOnlyReadsMakesTheLogsOfAnOlderReleasePrivate() throws IOException {
    List<Path> files =
        List.of(
            home.resolve("audit/0000000000000001.jsonl"),
            home.resolve("audit/0000000008388700.jsonl"),
            home.resolve("intents/empty"),
            home.resolve("cluster/etcd/etcd.log"),
            home.resolve("serve.log"));
    for (Path file : files) {
      Files.setAttribute(Files.createDirectories(file.getParent()), "unix:mode", 0755);
      Files.setAttribute(Files.createFile(file), "unix:mode", 0644);
    }

    new Cli(home).ok("pool", "list");

    assertThat(files).allSatisfy(file -> assertThat(mode(file)).isEqualTo("rw-------"));
    assertThat(mode(home.resolve("audit"))).isEqualTo("rwx------");
    assertThat(mode(home)).isEqualTo("rwxr-xr-x");
  }

  private static String mode(Path file) throws IOException {
    return PosixFilePermissions.toString(Files.getPosixFilePermissions(file));
  }
}
