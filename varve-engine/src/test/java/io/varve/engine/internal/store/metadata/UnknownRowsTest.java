// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.metadata;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.EngineConfig;
import io.varve.engine.Varve;
import io.varve.engine.internal.store.row.RowType;
import io.varve.engine.model.RescanSpec;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Rows and fields of a later version survive everything that this one does to a log.
class UnknownRowsTest {
  private static final UUID POOL = new UUID(1, 1);
  private static final UUID DISK = new UUID(3, 1);
  private static final String FUTURE_ROW = "lease\tkey\t\\N\ta\\tb\t\\N\t\n";

  private record Label(String key, List<String> words) {
    static final RowType<Label> ROWS =
        RowType.of(
            "label",
            Label::key,
            (row, out) -> out.text(row.key).texts(row.words),
            in -> new Label(in.text(), in.texts()));
  }

  @TempDir Path root;
  private TestLog log;
  private EngineConfig config;

  @BeforeEach
  void appendAsALaterVersion() throws IOException {
    log = TestLog.create(root.resolve("pool"), POOL);
    String disk =
        String.join(
            "\t", "disk", DISK + "", POOL + "", DISK + "", "d", "5", DISK + "", "\\N", "7", "1");
    byte[] rows =
        (FUTURE_ROW + disk + "\tnew\\tfield\n" + "label\tk\t\\N\tk\t1:a\tnewer\n")
            .getBytes(StandardCharsets.UTF_8);
    Files.write(log.path(), rows, StandardOpenOption.APPEND);
    Files.write(
        log.path(), CommitLine.over(rows, 0, rows.length, 2).bytes(), StandardOpenOption.APPEND);
    config = EngineConfig.of(Files.createDirectories(root.resolve("home")), new MemoryCatalog());
    config
        .catalog()
        .inTransaction(tx -> {
          tx.insert(log.log.poolDir().row());
          return true;
        });
  }

  private String compacted() throws IOException {
    try (LogWriter writer = Objects.requireNonNull(log.again().log.lock(true))) {
      LogState state = writer.read();
      writer.replace(state.tables(), state.format(), state.last().number() + 1);
    }
    return Files.readString(log.path());
  }

  @Test
  void surviveUpdatesAndCompaction() throws IOException {
    Label label = new Label("k", List.of("", "2:x", "tab\t"));
    MetadataLogs.context(config)
        .write(tx -> {
          tx.update(tx.disk(DISK).orElseThrow().withSize(6));
          Label.ROWS.in(tx, POOL).put(label);
        });

    assertThat(compacted())
        .contains(FUTURE_ROW, "\td\t6\t", "\t2\tnew\\tfield\n", "tab\\t\tnewer\n");
    assertThat(MetadataLogs.context(config).<List<Label>>read(tx -> Label.ROWS.in(tx, POOL).list()))
        .containsExactly(label);
  }

  @Test
  void surviveARescanOfALostLogThroughTheCopyInTheHome() throws IOException {
    try (Varve varve = Varve.open(config)) {
      varve.pools().list();
    }
    Files.delete(log.path());
    try (Varve varve = Varve.open(config)) {
      varve.pools().rescan("p", RescanSpec.REFUSE);
    }
    assertThat(compacted()).contains(FUTURE_ROW, "\tnewer\n");
  }

  /// No home has a copy, and the first transaction is damaged.
  @Test
  void surviveARescanOfADamagedLog() throws IOException {
    byte[] bytes = Files.readAllBytes(log.path());
    bytes[60] ^= 1;
    Files.write(log.path(), bytes);
    try (Varve varve = Varve.open(config)) {
      varve.pools().rescan("p", RescanSpec.REFUSE);
    }
    assertThat(compacted()).contains(FUTURE_ROW, "\tnewer\n");
    assertThat(root.resolve("pool/set-aside/varve-books")).hasBinaryContent(bytes);
  }
}
