// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.run;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.Channel;
import io.varve.api.run.NightState;
import io.varve.api.run.Run;
import io.varve.api.run.RunMessage;
import io.varve.api.run.RunState;
import io.varve.api.run.RunVm;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class VmPeriodTest {
  /// `t` has taken a snapshot, and `s` has sent it. The errors are `T` and `S`, and `i` is an
  /// interruption. `m` marks a manual run.
  private static Run run(String steps) {
    List<RunMessage> errors = new ArrayList<>();
    if (steps.contains("T")) {
      errors.add(new RunMessage(RunMessage.Level.ERROR, "no snapshot", null, null));
    }
    if (steps.contains("S")) {
      errors.add(new RunMessage(RunMessage.Level.ERROR, "not sent", null, "repo::usb"));
    }
    RunState state =
        steps.contains("i")
            ? RunState.INTERRUPTED
            : errors.isEmpty() ? RunState.SUCCEEDED : RunState.FAILED;
    RunVm vm =
        new RunVm(
            "web",
            List.of(),
            state,
            Instant.EPOCH,
            Instant.EPOCH,
            null,
            steps.contains("t"),
            null,
            steps.contains("s") ? List.of("repo::usb") : List.of(),
            0,
            0,
            null,
            errors);
    return new Run(
        steps,
        steps.contains("m") ? "backUpHost" : "keepUp",
        "root",
        Channel.COMMAND,
        state,
        Instant.EPOCH,
        Instant.EPOCH,
        List.of(),
        List.of(vm));
  }

  @ParameterizedTest
  @CsvSource({
    "ts t, BACKED_UP, ts",
    "t, SNAPSHOT, t",
    "-, UNCHANGED, -",
    "tS S, FAILED, S",
    "tS s, WARNINGS, tS",
    "ts S, WARNINGS, S",
    "t S, FAILED, S",
    "ts tS, FAILED, tS",
    "ts T, FAILED, T",
    "ts mS, FAILED, mS",
    "s S, FAILED, S",
    "i, INTERRUPTED, i",
    "i ts, WARNINGS, i",
    "T i, FAILED, T"
  })
  void theRunsOfADayHaveOneState(String runs, NightState state, String decisive) {
    VmPeriod day =
        VmPeriod.of(Stream.of(runs.split(" ")).map(VmPeriodTest::run).toList()).getFirst();
    assertThat(day.state()).isEqualTo(state);
    assertThat(day.decisive().run()).isEqualTo(decisive);
  }
}
