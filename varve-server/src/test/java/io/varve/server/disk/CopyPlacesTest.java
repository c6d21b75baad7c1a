// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class CopyPlacesTest {
  @TempDir Path sockets;
  @TempDir Path home;

  @Test
  void aCopyThatFitsNowhereIsRefusedWithItsSize() {
    assertThatThrownBy(() -> new CopyPlaces(sockets, home).choose("key", 1L << 60))
        .hasMessageContaining("needs 1099511627776 MiB in " + home);
  }

  @Test
  void whatAFailedHostHasLeftIsDeletedAndNothingElse() throws IOException {
    Files.createFile(home.resolve("one.copied"));
    Files.createFile(home.resolve("other.copied.part"));
    Path catalog = Files.createFile(home.resolve("catalog.db"));

    new CopyPlaces(sockets, home).deleteAll();

    try (var left = Files.list(home)) {
      assertThat(left).containsExactly(catalog);
    }
  }
}
