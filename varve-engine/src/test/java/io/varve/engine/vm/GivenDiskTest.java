// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class GivenDiskTest {
  /// QEMU takes 31 characters.
  @Test
  void similarNamesGetNodesOfTheirOwn() {
    assertThat(GivenDisk.nodeOf("main/db-ap"))
        .isNotEqualTo(GivenDisk.nodeOf("main/db-c2"))
        .matches("varve-[0-9a-f]{1,25}");
  }
}
