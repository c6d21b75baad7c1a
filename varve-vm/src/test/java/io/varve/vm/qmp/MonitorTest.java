// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.vm.NoAnswerException;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmGoneException;
import io.varve.vm.qmp.ScriptedServer.Script;
import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class MonitorTest {
  private static final Duration SHORT = Duration.ofMillis(300);
  private static final Duration LONG = Duration.ofSeconds(30);

  /// Only the answers are short of time. The first one is needed to connect.
  private static final Patience HASTY =
      new Patience(Duration.ofSeconds(5), Duration.ofSeconds(2), LONG, LONG, LONG);

  private static final Patience CALM = new Patience(LONG, LONG, LONG, LONG, LONG);

  @TempDir Path folder;

  private void with(Patience patience, Script script, Use use) throws Exception {
    try (ScriptedServer server = new ScriptedServer(folder, script);
        Monitor monitor = Monitor.connect(server.path(), patience)) {
      use.of(monitor, server);
    }
  }

  private interface Use {
    void of(Monitor monitor, ScriptedServer server) throws Exception;
  }

  @Test
  void findsItsAnswerAmongOthersAndEvents() throws Exception {
    Script script =
        peer -> {
          String id = peer.greet();
          peer.say("{\"event\": \"STOP\"}");
          peer.say("{\"return\": {\"running\": false}, \"id\": 77}");
          peer.say("{\"return\": {\"running\": true}, \"id\": " + id + "}");
          peer.hearAll();
        };
    with(
        CALM,
        script,
        (monitor, _) -> {
          assertThat(monitor.isRunning()).isTrue();
          assertThat(monitor.version()).isEqualTo("10.0.2");
          assertThat(monitor.isAtLeast(10, 0)).isTrue();
          assertThat(monitor.isAtLeast(10, 1)).isFalse();
          assertThat(monitor.event(LONG).text("event")).isEqualTo("STOP");
          assertThat(monitor.event(Duration.ZERO)).isNull();
        });
  }

  @Test
  void aRefusalHasQemusWords() throws Exception {
    Script script =
        peer -> {
          String id = peer.greet();
          peer.say(
              "{\"error\": {\"class\": \"GenericError\", \"desc\": \"no such node.\"}, \"id\": "
                  + id
                  + "}");
          peer.hear();
          peer.say("{\"error\": {\"class\": \"GenericError\", \"desc\": \"JSON parse error\"}}");
          peer.hearAll();
        };
    with(
        CALM,
        script,
        (monitor, _) -> {
          assertThatThrownBy(() -> monitor.ask("blockdev-del"))
              .isInstanceOf(RefusalException.class)
              .hasMessage("QEMU refused blockdev-del: no such node");
          assertThatThrownBy(() -> monitor.ask("stop")).hasMessageContaining("JSON parse error");
        });
  }

  @Test
  void aLostAnswerIsNotARefusalAndTheOrderIsNotRepeated() throws Exception {
    Script closes = ScriptedServer.Peer::greet;
    with(
        CALM,
        closes,
        (monitor, server) -> {
          assertThatThrownBy(() -> monitor.ask("transaction"))
              .isInstanceOf(NoAnswerException.class);
          assertThat(server.heard).filteredOn(line -> line.contains("transaction")).hasSize(1);
        });
  }

  @Test
  @Tag("slow")
  void anAnswerThatDoesNotComeIsALostOne() throws Exception {
    Script silent =
        peer -> {
          peer.greet();
          peer.hearAll();
        };
    with(
        HASTY,
        silent,
        (monitor, server) -> {
          assertThatThrownBy(() -> monitor.ask("transaction"))
              .isInstanceOf(NoAnswerException.class);
          assertThat(server.heard).filteredOn(line -> line.contains("transaction")).hasSize(1);
        });
  }

  @Test
  void theNextOrderAfterALostAnswerReachesTheVm() throws Exception {
    Script script =
        peer -> {
          String id = peer.greet();
          if (peer.last().contains("cont")) {
            peer.say("{\"return\": {}, \"id\": " + id + "}");
            peer.hearAll();
          }
        };
    with(
        CALM,
        script,
        (monitor, _) -> {
          assertThatThrownBy(() -> monitor.ask("transaction"))
              .isInstanceOf(NoAnswerException.class);
          assertThat(monitor.ask("cont").has("return")).isTrue();
        });
  }

  @ParameterizedTest
  @ValueSource(strings = {"nonsense", "", "[]", "{\"return\": {}, \"id\": ", "{\"return\": {}} {}"})
  void anAnswerThatCannotBeReadIsALostOne(String answer) throws Exception {
    Script script =
        peer -> {
          peer.greet();
          peer.say(answer);
          peer.hearAll();
        };
    with(
        CALM,
        script,
        (monitor, _) ->
            assertThatThrownBy(() -> monitor.ask("transaction"))
                .isInstanceOf(NoAnswerException.class));
  }

  @Test
  void deepAnswersAreBounded() throws Exception {
    Script script =
        peer -> {
          String id = peer.greet();
          // A chain of layers nests as deep as it is long.
          peer.say(
              "{\"return\": "
                  + "{\"backing-image\": ".repeat(2000)
                  + "{}"
                  + "}".repeat(2000)
                  + ", \"id\": "
                  + id
                  + "}");
          id = ScriptedServer.idOf(peer.hear());
          peer.say(
              "{\"return\": "
                  + "{\"a\": ".repeat(2000)
                  + "{}"
                  + "}".repeat(2000)
                  + ", \"id\": "
                  + id
                  + "}");
          peer.hearAll();
        };
    with(
        CALM,
        script,
        (monitor, _) -> {
          assertThat(monitor.ask("query-block").has("return")).isTrue();
          assertThatThrownBy(() -> monitor.ask("query-block"))
              .isInstanceOf(NoAnswerException.class)
              .hasRootCauseMessage("received invalid JSON: more than 50 nested objects");
        });
  }

  @Test
  void anAnswerWithoutWhatIsAskedOfItIsAnError() throws Exception {
    Script script =
        peer -> {
          peer.say("{\"return\": {\"running\": \"perhaps\"}, \"id\": " + peer.greet() + "}");
          peer.hearAll();
        };
    with(
        CALM,
        script,
        (monitor, _) ->
            assertThatThrownBy(monitor::isRunning)
                .isInstanceOf(VmException.class)
                .hasMessageContaining("'running'"));
  }

  @Test
  void onlyTheLastEventsAreKept() throws Exception {
    Script script =
        peer -> {
          String id = peer.greet();
          for (int i = 0; i < 5000; i++) {
            peer.say("{\"event\": \"" + i + "\"}");
          }
          peer.say("{\"return\": {}, \"id\": " + id + "}");
          peer.hearAll();
        };
    with(
        CALM,
        script,
        (monitor, _) -> {
          monitor.ask("stop");
          assertThat(monitor.event(LONG).text("event")).isEqualTo("4000");
        });
  }

  @Test
  void writesThatTheGuestLostAreTold() throws Exception {
    Script script =
        peer -> {
          String id = peer.greet();
          peer.say(
              "{\"event\": \"BLOCK_IO_ERROR\", \"data\": {\"device\": \"\", \"node-name\":"
                  + " \"varve-12345678\", \"operation\": \"write\", \"action\": \"report\","
                  + " \"nospace\": true, \"reason\": \"No space left on device\"}}");
          peer.say("{\"return\": {}, \"id\": " + id + "}");
          peer.hearAll();
        };
    with(
        CALM,
        script,
        (monitor, _) -> {
          monitor.ask("cont");
          assertThat(monitor.lostWrites())
              .containsExactly(
                  "The VM could not write to varve-12345678: No space left on device.");
        });
  }

  @Test
  void anInterruptDoesNotCutAnOrderShort() throws Exception {
    Script script =
        peer -> {
          peer.say("{\"return\": {}, \"id\": " + peer.greet() + "}");
          peer.hearAll();
        };
    with(
        CALM,
        script,
        (monitor, _) -> {
          Thread.currentThread().interrupt();
          assertThat(monitor.ask("cont").has("return")).isTrue();
          assertThat(Thread.interrupted()).isTrue();
        });
  }

  @Test
  void noGreetingMeansThatAnotherProgramIsThere() throws Exception {
    try (ScriptedServer server = new ScriptedServer(folder, ScriptedServer.Peer::hearAll)) {
      Patience patience = new Patience(SHORT, LONG, LONG, LONG, LONG);
      assertThatThrownBy(() -> Monitor.connect(server.path(), patience))
          .isInstanceOf(VmException.class)
          .isNotInstanceOf(VmGoneException.class)
          .hasMessageContaining("another program is connected");
    }
  }

  @Test
  void answersToAFormerClientArePassedOver() throws Exception {
    Script script =
        peer -> {
          peer.say("{\"return\": {}, \"id\": 1}");
          String id = peer.greet();
          peer.say("{\"return\": {\"running\": false}, \"id\": 2}");
          peer.say("{\"return\": {\"running\": true}, \"id\": " + id + "}");
          peer.hearAll();
        };
    with(CALM, script, (monitor, _) -> assertThat(monitor.isRunning()).isTrue());
  }

  @Test
  void aMonitorForPeopleIsRefused() throws Exception {
    Script script =
        peer -> {
          peer.say("QEMU 10.0.2 monitor - type 'help' for more information");
          peer.hearAll();
        };
    try (ScriptedServer server = new ScriptedServer(folder, script)) {
      assertThatThrownBy(() -> Monitor.connect(server.path(), CALM))
          .isInstanceOf(VmException.class)
          .hasMessageContaining("cannot connect to a QMP monitor");
    }
  }

  @Test
  void aSocketWithoutListenerIsAVmThatHasGone() throws Exception {
    Path left = folder.resolve("left");
    try (ServerSocketChannel server = ServerSocketChannel.open(StandardProtocolFamily.UNIX)) {
      server.bind(UnixDomainSocketAddress.of(left));
    }
    for (Path socket : List.of(left, folder.resolve("none"))) {
      assertThatThrownBy(() -> Monitor.connect(socket, CALM)).isInstanceOf(VmGoneException.class);
    }
  }

  @Test
  void aSocketThatTakesNoConnectionIsNotWaitedFor() throws Exception {
    Path busy = folder.resolve("busy");
    List<SocketChannel> waiting = new ArrayList<>();
    try (ServerSocketChannel server = ServerSocketChannel.open(StandardProtocolFamily.UNIX)) {
      server.bind(UnixDomainSocketAddress.of(busy), 1);
      for (int i = 0; i < 2; i++) {
        waiting.add(SocketChannel.open(UnixDomainSocketAddress.of(busy)));
      }
      Patience patience = new Patience(SHORT, LONG, LONG, LONG, LONG);
      assertThatThrownBy(() -> Monitor.connect(busy, patience))
          .isInstanceOf(VmException.class)
          .hasMessageContaining("another program is connected");
    } finally {
      for (SocketChannel each : waiting) {
        each.close();
      }
    }
  }

  @Test
  void aNameTooLongForASocketIsRefusedWithACure() {
    Path socket = folder.resolve("x".repeat(100));
    assertThatThrownBy(() -> Monitor.connect(socket, CALM))
        .isInstanceOfSatisfying(
            VmException.class, e -> assertThat(e.cure()).contains("symbolic link"))
        .hasMessageContaining("107 bytes");
  }

  @Test
  void aClosedConnectionEndsItsThread() throws IOException {
    Script script =
        peer -> {
          peer.greet();
          peer.hearAll();
        };
    try (ScriptedServer server = new ScriptedServer(folder, script)) {
      Monitor.connect(server.path(), CALM).close();
      String name = "reads " + server.path();
      Thread reader =
          Thread.getAllStackTraces().keySet().stream()
              .filter(thread -> thread.getName().equals(name))
              .findFirst()
              .orElse(null);
      if (reader != null) {
        try {
          reader.join(LONG);
        } catch (InterruptedException e) {
          throw new IOException(e);
        }
        assertThat(reader.isAlive()).isFalse();
      }
    }
  }
}
