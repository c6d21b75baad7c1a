// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.hook;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.Observer;
import io.varve.api.hook.HookEvent;
import io.varve.api.hook.HookOperations;
import io.varve.api.hook.SetHook;
import io.varve.engine.ProblemCode;
import io.varve.engine.model.EventSubject;
import io.varve.engine.model.FailureCause;
import io.varve.ops.OpsBed;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class NotifierTest {
  @TempDir Path folder;

  @Test
  void aFailureIsRepeatedByItsCauseAndNotByItsMessage() throws IOException {
    FailureCause full = FailureCause.of(FailureCause.Step.REPLICATION, ProblemCode.NO_SPACE);
    try (OpsBed bed = new OpsBed(folder)) {
      String command = "echo \"$VARVE_HOOK_TEXT\" >> log";
      bed.call(
          HookOperations.SET,
          new SetHook(
              "log",
              HookEvent.FAILURE,
              null,
              command,
              null,
              null,
              false,
              List.of(),
              null,
              null,
              null,
              null,
              null));

      for (Failure failure :
          List.of(
              new Failure(EventSubject.parse("p/a"), full.at("usb1"), "usb1 is full", ""),
              new Failure(EventSubject.parse("p/a"), full.at("usb1"), "cannot write chunk ab", ""),
              new Failure(EventSubject.parse("p/a"), full.at("usb2"), "usb2 is full", ""))) {
        assertThat(Notifier.send(bed.context(Observer.NONE), List.of(failure))).isEmpty();
      }
    }

    assertThat(Files.readAllLines(folder.resolve("home/log")))
        .containsExactly("p/a: usb1 is full", "p/a: usb2 is full");
  }
}
