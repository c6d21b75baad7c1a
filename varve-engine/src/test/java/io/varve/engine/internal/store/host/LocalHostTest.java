// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.host;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class LocalHostTest {
  @TempDir Path first;
  @TempDir Path second;

  @Test
  void twoHomesOfOneHostAgree() throws IOException {
    assertThat(LocalHost.of(first)).isEqualTo(LocalHost.of(second));
    assertThat(LocalHost.of(first).name()).hasSizeGreaterThan(1);
  }

  @Test
  void aConfiguredNameIsAnotherHost() throws IOException {
    Files.writeString(second.resolve(LocalHost.NAME_FILE), "h2\n");
    LocalHost other = LocalHost.of(second);

    assertThat(other.name()).isEqualTo("h2");
    assertThat(LocalHost.of(first).is(other.id(), other.bootId())).isFalse();
  }

  @Test
  void recognizesItselfAfterARebootOrARename() throws IOException {
    LocalHost host = LocalHost.of(first);

    assertThat(host.is(host.id(), UUID.randomUUID())).isTrue();
    assertThat(host.is(UUID.randomUUID(), host.bootId())).isTrue();
  }
}
