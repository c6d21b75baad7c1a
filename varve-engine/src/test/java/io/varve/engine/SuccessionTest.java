// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.internal.store.lifecycle.SourceId;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.view.Internals;
import io.varve.testkit.MemoryFolder;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// The receiver's answers about the source of replica `a`. In a request, `OLD` is its first source,
/// `NEW` and `THIRD` are disks of other hosts, `BASE` is its snapshot, and `ID` is any other id.
class SuccessionTest {
  @TempDir(factory = MemoryFolder.class)
  Path root;

  private final Map<String, Object> words = new HashMap<>();
  private TestBed vault;
  private String sender = "ann";
  private String only;

  @BeforeEach
  void replicate() {
    vault = new TestBed(root.resolve("vault")).withPool();
    try (TestBed old = new TestBed(root.resolve("old")).withPool().withDisk("a", TestBed.BLOCK)) {
      words.put(
          "BASE", old.varve.snapshots().create(TestBed.at("a"), "s", SnapshotKindChoice.AUTO).id());
      old.changeRows(tx -> words.put("OLD", SourceId.of(tx.disksNamed("a").getFirst())));
      new ReplicaLink(old, vault).as(sender).send("a");
    }
    words.put("NEW", new SourceId(new UUID(7, 1), new UUID(7, 2)));
    words.put("THIRD", new SourceId(new UUID(8, 1), new UUID(8, 2)));
    words.put("ID", new UUID(9, 9));
  }

  @AfterEach
  void close() {
    vault.close();
  }

  private String ask(String request) {
    String line =
        Stream.of(request.split(" ", -1))
            .map(word -> words.getOrDefault(word, word).toString())
            .collect(Collectors.joining(" ", "", "\n"));
    ByteArrayOutputStream answers = new ByteArrayOutputStream();
    Internals.of(vault.varve)
        .replicas()
        .receive(
            "p",
            only,
            sender,
            new ByteArrayInputStream(line.getBytes(StandardCharsets.UTF_8)),
            answers);
    return answers.toString(StandardCharsets.UTF_8).lines().toList().getLast();
  }

  private void assertRefused(String request) {
    assertThat(ask(request)).startsWith("refused DISK_EXISTS");
  }

  @Test
  void onlyAHigherGenerationWithACommonSnapshotSucceeds() {
    assertRefused("head a NEW BASE % - 0 host");
    assertRefused("succeed a NEW 1 new ID");
    assertThat(ask("locate a NEW - - BASE")).isEqualTo("current 1 a");
    assertThat(ask("succeed a NEW 1 new ID BASE")).isEqualTo("done");
    assertRefused("succeed a THIRD 1 third BASE");
    assertRefused("head a OLD BASE % - 0 host");
    assertThat(ask("locate a THIRD 1 - BASE")).isEqualTo("superseded 1 new a");
    assertThat(ask("locate renamed OLD - -")).isEqualTo("superseded 1 new a");
    assertThat(ask("locate renamed NEW 0 -")).isEqualTo("current 1 a");
  }

  @Test
  void theGenerationAppliesToAllDisksOfAVmThatTheKeyMayUse() {
    assertThat(ask("head a OLD BASE shop ID 3 old")).startsWith("head moved");
    assertThat(ask("locate b NEW 2 ID")).isEqualTo("superseded 3 old %");
    assertThat(ask("locate b NEW 3 ID")).isEqualTo("current 3 %");
    assertThat(ask("locate b NEW 0 - BASE")).isEqualTo("current 0 %");
    only = "b";
    assertThat(ask("locate b NEW 2 ID")).isEqualTo("current 2 %");
    only = null;
    sender = "bob";
    assertThat(ask("locate b NEW 2 ID")).isEqualTo("current 2 %");
    assertRefused("head a OLD BASE % - 0 host");
  }

  @Test
  void theReceiversOwnCloneIsNoReplica() {
    vault.varve.clones().fast(TestBed.at("a@s"), "own");
    assertRefused("head own OLD BASE % - 0 host");
  }
}
