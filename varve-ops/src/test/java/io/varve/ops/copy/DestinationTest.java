// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.copy;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;

import io.varve.api.ApiException;
import org.junit.jupiter.api.Test;

class DestinationTest {
  @Test
  void aPlaceIsNeverAnOptionOfSsh() {
    assertThat(Destination.parse("backup@nas:main/shop").command("ssh"))
        .containsExactly("ssh", "backup@nas", "varve disk receive main/shop");
    for (String place : new String[] {"-Ffile@nas:main", "-nas:main", "ssh://-Ffile@nas/main"}) {
      assertThatExceptionOfType(ApiException.class)
          .as(place)
          .isThrownBy(() -> Destination.parse(place));
    }
  }
}
