// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.sharing;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class RootSquashTest {
  @TempDir Path folder;

  @Test
  void warnsIfANewFileBelongsToAnotherUser() throws IOException {
    int self = (int) Files.getAttribute(folder, "unix:uid");
    assertThat(RootSquash.probe(folder, self)).isEmpty();
    assertThat(RootSquash.probe(folder, self + 1).orElseThrow())
        .contains("belong to user " + self, "no_root_squash");
    assertThat(folder).isEmptyDirectory();
  }
}
