// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.vm.NoAnswerException;
import io.varve.engine.vm.VmException;
import io.varve.vm.qmp.ScriptedServer.Peer;
import io.varve.vm.qmp.ScriptedServer.Script;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class GuestFreezeTest {
  private static final Duration LONG = Duration.ofSeconds(30);

  /// For tests that wait until the time is over.
  private static final Duration SHORT = Duration.ofSeconds(2);

  @TempDir Path folder;

  private static GuestFreeze freeze(ScriptedServer server) throws VmException {
    return freeze(server, LONG);
  }

  private static GuestFreeze freeze(ScriptedServer server, Duration frozen) throws VmException {
    return new GuestFreeze(
        server.path(), new Patience(LONG, LONG, LONG, frozen, LONG), new Random(1));
  }

  /// Answers as an agent does to everything but the commands that contain `deaf`.
  private static void obey(Peer peer, String deaf) throws IOException {
    for (String line = peer.hear(); line != null; line = peer.hear()) {
      if (line.contains("sync")) {
        peer.say("\u00ff{\"return\": " + line.replaceFirst(".*\"id\":(\\d+).*", "$1") + "}");
      } else if (deaf.isEmpty() || !line.contains(deaf)) {
        peer.say(line.contains("status") ? "{\"return\": \"thawed\"}" : "{\"return\": 2}");
      }
    }
  }

  @Test
  void whatEarlierClientsLeftIsThrownAway() throws Exception {
    Script script =
        peer -> {
          peer.say("{\"return\": 2}");
          peer.say("{\"error\": {\"class\": \"GenericError\", \"desc\": \"JSON parse error\"}}");
          peer.say("\u00ff{\"return\": 5}");
          obey(peer, "");
        };
    try (ScriptedServer server = new ScriptedServer(folder, script)) {
      GuestFreeze guest = freeze(server);
      assertThat(guest.begin()).isEqualTo(2);
      assertThat(guest.left()).isPositive();
      assertThat(guest.end()).isTrue();
      assertThat(server.heard.getFirst()).startsWith("\u00ff{");
      assertThat(server.heard.getLast()).contains("guest-fsfreeze-thaw");
    }
  }

  @Test
  void aGuestThatDoesNotFreezeInTimeIsThawed() throws Exception {
    try (ScriptedServer server = new ScriptedServer(folder, peer -> obey(peer, "freeze-freeze"))) {
      GuestFreeze guest = freeze(server, SHORT);
      long start = System.nanoTime();
      assertThatThrownBy(() -> guest.begin(Duration.ofSeconds(1)))
          .isInstanceOf(VmException.class)
          .isNotInstanceOf(NoAnswerException.class)
          .hasMessageContaining("within 1 s");
      assertThat(guest.end()).isTrue();
      assertThat(Duration.ofNanos(System.nanoTime() - start)).isLessThan(LONG);
      assertThat(server.heard.getLast()).contains("guest-fsfreeze-thaw");
    }
  }

  @Test
  void theTimeToFreezeIsNotTakenFromTheTimeToSwitch() throws Exception {
    try (ScriptedServer server = new ScriptedServer(folder, peer -> obey(peer, "freeze-freeze"))) {
      GuestFreeze guest = freeze(server, Duration.ofSeconds(1));
      assertThatThrownBy(() -> guest.begin(Duration.ofSeconds(1))).isInstanceOf(VmException.class);
      assertThat(guest.left()).isPositive();
    }
  }

  /// The agent on Windows fails the thaw if VSS has released the writes early. After another
  /// program's thaw, nothing is left to thaw.
  @ParameterizedTest
  @ValueSource(strings = {"{\"error\": {\"desc\": \"couldn't hold writes\"}}", "{\"return\": 0}"})
  void aThawThatFailsMeansThatTheFreezeHasLapsed(String thaw) throws Exception {
    Script script =
        peer -> {
          for (String line = peer.hear(); line != null; line = peer.hear()) {
            if (line.contains("sync")) {
              peer.say("\u00ff{\"return\": " + line.replaceFirst(".*\"id\":(\\d+).*", "$1") + "}");
            } else if (line.contains("thaw")) {
              peer.say(thaw);
            } else {
              peer.say(line.contains("status") ? "{\"return\": \"thawed\"}" : "{\"return\": 1}");
            }
          }
        };
    try (ScriptedServer server = new ScriptedServer(folder, script)) {
      GuestFreeze guest = freeze(server);
      guest.begin();
      guest.end();
      assertThat(guest.hasLapsed()).isTrue();
    }
  }

  @Test
  void aThawWithoutAnswerIsSentAgainOverAnotherConnection() throws Exception {
    try (ScriptedServer server = new ScriptedServer(folder, peer -> obey(peer, "thaw"))) {
      GuestFreeze guest = freeze(server, SHORT);
      guest.begin();
      long start = System.nanoTime();
      assertThat(guest.end()).isFalse();
      assertThat(Duration.ofNanos(System.nanoTime() - start)).isLessThan(LONG);
      assertThat(server.heard).filteredOn(line -> line.contains("thaw")).hasSize(2);
    }
  }

  @Test
  void aConnectionThatBreaksWhileFrozenIsOpenedAgain() throws Exception {
    Script script =
        peer -> {
          for (String line = peer.hear(); line != null; line = peer.hear()) {
            if (line.contains("sync")) {
              peer.say("\u00ff{\"return\": " + line.replaceFirst(".*\"id\":(\\d+).*", "$1") + "}");
            } else {
              peer.say(line.contains("status") ? "{\"return\": \"thawed\"}" : "{\"return\": 1}");
            }
            if (line.contains("freeze-freeze")) {
              return;
            }
          }
        };
    try (ScriptedServer server = new ScriptedServer(folder, script)) {
      GuestFreeze guest = freeze(server);
      assertThat(guest.begin()).isEqualTo(1);
      assertThat(guest.end()).isTrue();
    }
  }

  @Test
  void anInterruptedThreadThawsTheGuest() throws Exception {
    try (ScriptedServer server = new ScriptedServer(folder, peer -> obey(peer, ""))) {
      GuestFreeze guest = freeze(server);
      guest.begin();
      Thread.currentThread().interrupt();
      assertThat(guest.end()).isTrue();
      assertThat(Thread.interrupted()).isTrue();
    }
  }

  @Test
  void fileSystemsThatAnotherProgramHasFrozenAreLeftAlone() throws Exception {
    Script script =
        peer -> {
          String line = peer.hear();
          peer.say("\u00ff{\"return\": " + line.replaceFirst(".*\"id\":(\\d+).*", "$1") + "}");
          peer.hear();
          peer.say("{\"return\": \"frozen\"}");
          peer.hearAll();
        };
    try (ScriptedServer server = new ScriptedServer(folder, script)) {
      assertThatThrownBy(() -> freeze(server)).hasMessageContaining("frozen already");
      assertThat(server.heard).noneMatch(line -> line.contains("thaw"));
    }
  }

  @Test
  void aGuestThatTalksWithoutEndIsLeft() throws Exception {
    Script endless =
        peer -> {
          while (true) {
            peer.say("x".repeat(1000));
          }
        };
    Script longLine = peer -> peer.say("x".repeat(100_000));
    for (Script script : new Script[] {endless, longLine}) {
      try (ScriptedServer server = new ScriptedServer(folder, script)) {
        assertThatThrownBy(() -> freeze(server)).hasMessageContaining("agent");
      }
    }
  }
}
