// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.replica.ReplicaReader;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CopyOnWriteArrayList;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// Peers before 0.3.0 are refused. The greetings and requests are those of the releases.
class OlderPeersTest {
  @TempDir Path root;
  private TestBed here;
  private TestBed there;
  private ReplicaLink link;

  @BeforeEach
  void start() {
    here = new TestBed(root.resolve("here")).withPool().withDisk("web", MIB);
    there = new TestBed(root.resolve("there")).withPool();
    here.write("web", 0, 1, BLOCK);
    link = new ReplicaLink(here, there);
    link.send("web");
    here.write("web", 0, 2, BLOCK);
  }

  @AfterEach
  void close() {
    here.close();
    there.close();
  }

  private ReplicaLink greetingWith(String greeting) {
    return link.filtered(text -> text.replaceFirst("^varve-(copy|read) .*", greeting));
  }

  private void assertRefusedAndUnchanged(String peer, ThrowingCallable action) {
    assertThatThrownBy(action)
        .isInstanceOfSatisfying(
            RefusedException.class,
            e -> {
              assertThat(e.code()).isEqualTo(ProblemCode.HOST_OUTDATED);
              assertThat(e.reason()).endsWith(peer + " runs a Varve older than 0.3.0");
              assertThat(e.cure()).isEqualTo("Upgrade " + peer + " to Varve 0.3.0 or later.");
            });
    assertThat(there.varve.snapshots().list(at("web"))).hasSize(1);
    assertThat(there.read("web", 0)).isEqualTo(1);
    assertThat(here.varve.disks().list(null)).hasSize(1);
  }

  @ParameterizedTest
  @ValueSource(strings = {"", " clones", " clones trees", " clones trees generations checksums"})
  void anOlderReceiverIsRefused(String features) {
    assertRefusedAndUnchanged(
        "the receiver", () -> greetingWith("varve-copy 1" + features).send("web"));
  }

  @ParameterizedTest
  @ValueSource(strings = {"", " generations checksums holds"})
  void anOlderHostOfAReplicaIsRefused(String features) {
    assertRefusedAndUnchanged(
        "the replica's host", () -> greetingWith("varve-read 1" + features).restore("web", "copy"));
  }

  @ParameterizedTest
  @ValueSource(strings = {"have $1\n", "have $1 $2\n"})
  void anOlderSenderIsRefused(String first) {
    ReplicaLink older =
        link.filtered(text -> text.replaceFirst("^locate (\\S+) (\\S+) .*\n", first));
    assertRefusedAndUnchanged("the sender", () -> older.send("web"));
  }

  @Test
  void anOlderReaderIsRefused() {
    ReplicaLink older = link.filtered(text -> text.replaceFirst("^(from \\d+) true\n", "$1\n"));
    assertRefusedAndUnchanged("the reader", () -> older.fetch(Map.of("web", "copy")));
  }

  /// 0.3.0 and 0.4.0 leave out whatever is not announced.
  @Test
  void theGreetingsAnnounceAllFeatures() {
    List<String> greetings = new CopyOnWriteArrayList<>();
    ReplicaLink watched =
        link.filtered(text -> {
          if (text.startsWith("varve-")) {
            greetings.add(text.strip());
          }
          return text;
        });
    watched.send("web");
    watched.read(ReplicaReader::list);
    assertThat(greetings)
        .containsExactly(
            "varve-copy 1 clones trees generations checksums settings",
            "varve-read 1 generations checksums holds settings");
  }

  @Test
  void aPartialStreamExpiresAfter30Days() throws IOException {
    Path receiving = there.folder.resolve("receiving");
    Path stream = Files.write(receiving.resolve(new UUID(1, 1) + ".-"), new byte[BLOCK]);
    Files.setLastModifiedTime(stream, FileTime.from(TestBed.START));

    there.passes(Duration.ofDays(29));
    link.send("web");
    assertThat(stream).exists();

    there.passes(Duration.ofDays(2));
    link.send("web");
    assertThat(stream).doesNotExist();
  }
}
