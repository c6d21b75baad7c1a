// SPDX-License-Identifier: Apache-2.0
package io.varve.server.console;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.time.Instant;
import java.util.List;
import org.junit.jupiter.api.Test;

class SecretsTest {
  private Instant now = Instant.EPOCH;
  private final Secrets<String> secrets = new Secrets<>(() -> now, Duration.ofMinutes(5), 2);

  @Test
  void aKeyExpires() {
    String key = secrets.add("ann");

    now = now.plusSeconds(299);
    assertThat(secrets.get(key)).isEqualTo("ann");
    now = now.plusSeconds(1);
    assertThat(secrets.take(key)).isNull();
  }

  @Test
  void manyLoginsOfOneUserEndOnlyThatUsersOldest() {
    String other = secrets.add("bob");
    List<String> own = List.of(secrets.add("ann"), secrets.add("ann"), secrets.add("ann"));

    assertThat(own).extracting(secrets::get).containsExactly(null, "ann", "ann");
    assertThat(secrets.get(other)).isEqualTo("bob");
  }
}
