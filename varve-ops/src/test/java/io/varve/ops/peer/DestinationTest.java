// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.peer;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;

import io.varve.api.ApiException;
import io.varve.engine.replica.Destination;
import io.varve.engine.replica.Destination.RemotePool;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class DestinationTest {
  @ParameterizedTest
  @CsvSource({
    "main, LocalPool, main,",
    "main/shop, LocalPool, main, shop",
    "repo:main, RemotePool, main,",
    "backup@nas:main/shop, RemotePool, main, shop",
    "[::1]:main, RemotePool, main,",
    "ssh://nas:2222/main/shop, RemotePool, main, shop",
    "repo::usb, Repository, usb,",
    "repo::usb/shop, Repository, usb, shop"
  })
  void storedTextKeepsItsMeaning(String text, String type, String name, String disk) {
    Destination parsed = Destinations.parse(text);

    assertThat(parsed.getClass().getSimpleName()).isEqualTo(type);
    assertThat(parsed.name()).isEqualTo(name);
    assertThat(parsed.disk()).isEqualTo(disk);
    assertThat(parsed).hasToString(text);
    assertThat(Destination.repositoryIn(text).isPresent()).isEqualTo(parsed.isRepository());
  }

  @Test
  void aPlaceIsNeverAnOptionOfSsh() {
    Destination parsed = Destinations.parse("backup@nas:main/shop");
    assertThat(PeerLink.command((RemotePool) parsed, "ssh", PeerLink.receiver(parsed)))
        .containsExactly("ssh", "backup@nas", "varve disk receive main/shop");
    for (String place : new String[] {"-Ffile@nas:main", "-nas:main", "ssh://-Ffile@nas/main"}) {
      assertThatExceptionOfType(ApiException.class)
          .as(place)
          .isThrownBy(() -> Destinations.parse(place));
    }
  }
}
