// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.cli.UsageException;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class UnquotedTimesTest {
  @ParameterizedTest
  @ValueSource(
      strings = {
        "snapshot find --older-than 2027-01-04 02:48",
        "snapshot find --older-than=2027-01-04 02:48:54.434",
        "vm restore repo::usb --all --before 2026-10-25 02:30+01:00 --pool main",
        "vm snapshot shop@a --expires tomorrow 6:30pm"
      })
  void refusesASplitTime(String command) {
    assertThatThrownBy(() -> UnquotedTimes.refuse(command.split(" ")))
        .isInstanceOf(UsageException.class)
        .hasMessageContaining("needs quotes");
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "snapshot find --older-than 2027-01-04",
        "snapshot find --older-than 2027-01-04 shop",
        "snapshot find --older-than yesterday 6pm",
        "snapshot find --older-than 2027-01-04T02:48 shop"
      })
  void acceptsANameAfterADate(String command) {
    assertThatCode(() -> UnquotedTimes.refuse(command.split(" "))).doesNotThrowAnyException();
  }
}
