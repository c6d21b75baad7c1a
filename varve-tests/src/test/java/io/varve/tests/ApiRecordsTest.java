// SPDX-License-Identifier: Apache-2.0
package io.varve.tests;

import static org.assertj.core.api.Assertions.assertThat;

import com.tngtech.archunit.core.domain.JavaClass;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Only the JSON of varve-api is promised, so its records need no constructors of earlier releases.
@Tag("structure")
class ApiRecordsTest {
  @Test
  void eachRecordHasOneConstructor() {
    List<JavaClass> records =
        ProductClasses.in("io.varve.api..").stream().filter(JavaClass::isRecord).toList();

    assertThat(records).isNotEmpty();
    assertThat(records)
        .filteredOn(type -> type.getConstructors().size() > 1)
        .extracting(JavaClass::getName)
        .isEmpty();
  }
}
