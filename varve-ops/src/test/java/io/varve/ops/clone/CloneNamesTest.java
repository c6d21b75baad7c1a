// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.clone;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;

import io.varve.api.ApiException;
import org.junit.jupiter.api.Test;

class CloneNamesTest {
  @Test
  void severalAreNumberedAndSortByName() {
    assertThat(CloneNames.of("desk", 1)).containsExactly("desk");
    assertThat(CloneNames.of("desk", 2)).containsExactly("desk-001", "desk-002");
    assertThat(CloneNames.of("desk", 1000)).first().isEqualTo("desk-0001");
  }

  @Test
  void noneIsRefused() {
    assertThatExceptionOfType(ApiException.class).isThrownBy(() -> CloneNames.of("desk", 0));
  }
}
