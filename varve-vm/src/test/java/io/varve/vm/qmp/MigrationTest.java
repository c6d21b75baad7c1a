// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.vm.VmException;
import io.varve.vm.MemoryBudget;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// How long QEMU may take to save memory.
class MigrationTest {
  private static final Duration LONG = Duration.ofSeconds(30);
  private static final Duration SHORT = Duration.ofMillis(100);
  private static final Patience HASTY = new Patience(LONG, LONG, LONG, LONG, SHORT);
  private static final String NONE = "\"normal\": 0";

  @TempDir Path folder;

  /// QEMU is in one state until it was asked for longer than a memory file is waited for.
  private void awaitPages(String first, Duration time) throws Exception {
    ScriptedServer.Script script =
        peer -> {
          String id = peer.greet();
          long end = System.nanoTime() + time.toNanos();
          while (!id.equals("none")) {
            boolean begins = System.nanoTime() < end;
            peer.say(
                "{\"return\": {\"status\": \"%s\", \"ram\": {%s, \"duplicate\": 0, \"transferred\": 0,"
                        .formatted(begins ? first : "active", begins ? NONE : "\"normal\": 1")
                    + " \"dirty-sync-count\": 1}}, \"id\": "
                    + id
                    + "}");
            id = ScriptedServer.idOf(peer.hear());
          }
        };
    try (ScriptedServer server = new ScriptedServer(folder, script);
        Monitor monitor = Monitor.connect(server.path(), HASTY)) {
      new Migration(monitor).awaitPages();
      assertThat(server.heard).hasSizeGreaterThan(2);
    }
  }

  @Test
  void aLargeVmTakesLongToBegin() throws Exception {
    awaitPages("setup", SHORT.multipliedBy(3));
  }

  @Test
  void aFileThatDoesNotGrowIsGivenUp() {
    assertThatThrownBy(() -> awaitPages("active", LONG))
        .isInstanceOf(VmException.class)
        .hasMessageContaining("nothing was written");
  }

  @ParameterizedTest
  @ValueSource(strings = {"completed", "cancelled"})
  void aMigrationEndsOnlyWhenTheGuestCanResume(String status) throws Exception {
    AtomicInteger finalizing = new AtomicInteger(3);
    ScriptedServer.Script script =
        peer -> {
          for (String id = peer.greet();
              !id.equals("none");
              id = ScriptedServer.idOf(peer.hear())) {
            String reply = status;
            if (peer.last().contains("query-status")) {
              reply = finalizing.getAndDecrement() > 0 ? "finish-migrate" : "postmigrate";
            }
            peer.say("{\"return\": {\"status\": \"%s\"}, \"id\": %s}".formatted(reply, id));
          }
        };
    try (ScriptedServer server = new ScriptedServer(folder, script);
        Monitor monitor = Monitor.connect(server.path(), Patience.USUAL)) {
      if (status.equals("completed")) {
        new Migration(monitor)
            .awaitEnd(new MemoryBudget(folder.resolve("memory"), 0, 0), new Standstill(monitor));
      } else {
        new Migration(monitor).cancel();
      }
      assertThat(monitor.ask("query-status").part("return").text("status"))
          .isEqualTo("postmigrate");
    }
  }
}
