// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.serve;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.DiskAddress;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ExportConfigTest {
  @TempDir Path home;

  @Test
  void aMalformedLineIsNamedAndTheOthersStillCount() throws IOException {
    Files.writeString(home.resolve("served"), "p/a\np/b/c\nq\np/web-*\np/d@s\n");
    List<String> messages = new ArrayList<>();

    assertThat(ExportConfig.read(home).addresses(messages::add))
        .containsExactly(DiskAddress.parse("p/a"), DiskAddress.parse("p/d@s"));
    assertThat(messages).singleElement().asString().contains("served", "'p/b/c'");
  }
}
