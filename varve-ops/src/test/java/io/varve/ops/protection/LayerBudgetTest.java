// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.model.Keep;
import org.junit.jupiter.api.Test;

class LayerBudgetTest {
  @Test
  void aRuleIsShortenedWhereItKeepsMost() {
    assertThat(LayerBudget.reduced(Keep.parse("24h,7d,4w"), 22)).hasToString("11h,7d,4w");
    assertThat(LayerBudget.reduced(Keep.parse("7d"), -1).isNone()).isTrue();
  }
}
