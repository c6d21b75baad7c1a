// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.snapshot;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// Against the snapshot `main/shop-db@before-upgrade`, whose disk belongs to the VM `shop`.
class SnapshotPatternTest {
  private static boolean matches(String pattern) {
    return new SnapshotPattern(pattern)
        .matches("main", "shop-db", "before-upgrade", List.of("shop"));
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "main",
        "main/",
        "main/*",
        "shop",
        "shop-db",
        "shop*",
        "main/shop-db",
        "*",
        "*@*",
        "*@before-*",
        "main/shop-??@before*",
        "shop-[a-d]b@[!ac]*",
        "pool:main",
        "vm:shop",
        "vm:shop@before-upgrade",
        "disk:shop-db",
        "disk:main/shop-db",
        "shop@before-upgrade"
      })
  void names(String pattern) {
    assertThat(matches(pattern)).isTrue();
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "other",
        "other/shop-db",
        "main@*",
        "disk:shop",
        "disk:main",
        "pool:shop",
        "vm:shop-db",
        "shop-db@before",
        "shop.db",
        "Main",
        "main/shop",
        "shop-?@*",
        "shop-[e-z]b",
        "shop-[d-a]b",
        "shop-[db"
      })
  void doesNotName(String pattern) {
    assertThat(matches(pattern)).isFalse();
  }
}
