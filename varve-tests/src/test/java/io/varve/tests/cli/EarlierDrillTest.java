// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.file.RecordFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;

class EarlierDrillTest {
  /// As Varve 0.3.0 stores a drill that has passed.
  private static final String RECORD =
      """
      source=repo%3A%3Ausb
      time=1798761600000
      vms=2
      passed=2
      complete=true
      """;

  @Test
  void aDrillThatMayHaveBootedTheWrongVmsIsNoProof(@TempDir Path home) throws IOException {
    Path folder = Files.createDirectory(home.resolve("drill"));
    Files.writeString(folder.resolve(RecordFolder.hashed("last")), RECORD);
    Cli cli = new Cli(home);

    JsonNode drill = cli.run("status", "--json").json().get("drill");

    assertThat(drill.get("source").asString()).isEqualTo("repo::usb");
    assertThat(drill.get("vms").asInt()).isEqualTo(2);
    assertThat(drill.get("ok").asBoolean()).isFalse();
    assertThat(drill.get("passed").asInt()).isZero();
    assertThat(drill.get("outdated").asBoolean()).isTrue();
    assertThat(cli.run("status").out())
        .contains("varve vm restore repo::usb --all --drill")
        .doesNotContain("passed");
  }
}
