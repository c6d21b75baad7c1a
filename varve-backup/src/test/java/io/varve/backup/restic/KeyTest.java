// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.restic;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.time.Instant;
import org.junit.jupiter.api.Test;

class KeyTest {
  @Test
  void aKeyFileHasTheFullCostOutsideTheTests() {
    Key master = Key.generate();
    byte[] file;
    String cheap = System.clearProperty(Key.TEST_SCRYPT_N);
    try {
      file = master.toKeyFile("secret", "host", Instant.EPOCH);
    } finally {
      if (cheap != null) {
        System.setProperty(Key.TEST_SCRYPT_N, cheap);
      }
    }

    assertThat(new String(file, UTF_8)).contains("\"N\":32768,\"r\":8,\"p\":3,");
    assertThat(Key.fromKeyFile(file, "secret")).usingRecursiveComparison().isEqualTo(master);
  }
}
