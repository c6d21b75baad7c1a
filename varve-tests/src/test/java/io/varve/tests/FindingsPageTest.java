// SPDX-License-Identifier: Apache-2.0
package io.varve.tests;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.system.FindingCode;
import io.varve.ops.Enums;
import java.io.IOException;
import java.nio.file.Files;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class FindingsPageTest {
  @Test
  void listsEachCodeWithItsKind() throws IOException {
    assertThat(Files.readString(Checkout.root().resolve("docs/findings.md")))
        .contains(
            Stream.of(FindingCode.values())
                .map(code -> "| `%s` | `%s` |".formatted(Enums.word(code), Enums.word(code.kind())))
                .toList());
  }
}
