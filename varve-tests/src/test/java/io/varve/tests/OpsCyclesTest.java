// SPDX-License-Identifier: Apache-2.0
package io.varve.tests;

import static com.tngtech.archunit.library.dependencies.SlicesRuleDefinition.slices;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("structure")
class OpsCyclesTest {
  @Test
  void thePackagesOfVarveOpsHaveNoCycles() {
    slices()
        .matching("io.varve.(**)")
        .should()
        .beFreeOfCycles()
        .check(ProductClasses.in("io.varve.ops.."));
  }
}
