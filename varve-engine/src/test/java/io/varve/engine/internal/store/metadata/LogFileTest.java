// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.metadata;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;

import io.varve.engine.RefusedException;
import io.varve.engine.catalog.DeletedRow;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.HoldRow;
import io.varve.engine.catalog.IntentRow;
import io.varve.engine.catalog.JobRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.MemberRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.model.DiskIo;
import io.varve.engine.model.GuestIo;
import io.varve.engine.model.HostIo;
import io.varve.engine.model.NodeRole;
import io.varve.engine.model.SnapshotKind;
import io.varve.testkit.Seed;
import io.varve.testkit.SeededTest;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.TreeSet;
import java.util.UUID;
import java.util.random.RandomGenerator;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Reading, appending to and compacting one metadata log.
class LogFileTest {
  private static final UUID POOL = new UUID(1, 1);

  @TempDir Path folder;
  private Path path;
  private TestLog log;
  private Tables tables = new Tables();

  @BeforeEach
  void begin() throws IOException {
    log = TestLog.create(folder.resolve("pool"), POOL);
    path = log.path();
    tables = log.begin();
  }

  private void commit() throws IOException {
    log.commit(tables);
    tables = log.begin();
  }

  /// All rows, in an order that does not depend on how they came.
  private static TreeSet<String> dump(Tables tables) {
    TreeSet<String> rows = new TreeSet<>();
    for (Table<?> table : tables.all()) {
      table.forEach((id, row) -> {
        StringBuilder line = new StringBuilder();
        RowCodec.write(line, tables, table, id, row);
        rows.add(line.toString());
      });
    }
    return rows;
  }

  private static Tables read(Path path) throws IOException {
    return new LogFormat(path, POOL).decode(null, LogFile.read(path, null), _ -> {}).tables();
  }

  /// A log of 32 MiB grows to that length between compactions.
  @Test
  void aLogOfMoreThan128MebibytesIsRead() throws IOException {
    int length = 129 << 20;
    try (RandomAccessFile file = new RandomAccessFile(path.toFile(), "rw")) {
      file.setLength(length);
    }

    assertThat(LogFile.read(path, null).bytes().length).isEqualTo(length);
  }

  @Test
  void aLogIsCompactedBeforeItReachesItsLimit() {
    long compacted = LogFile.MAX_LENGTH / 2;

    assertThat(LogWriter.isCompactionDue(compacted + (1 << 20), compacted)).isFalse();
    assertThat(LogWriter.isCompactionDue(LogFile.MAX_LENGTH - (1 << 20), compacted)).isTrue();
  }

  @Test
  void aTransactionThatCouldNotBeReadIsRefused() throws IOException {
    long before = Files.size(path);
    try (LogFile file = LogFile.open(path, true)) {
      file.read(null);

      assertThatExceptionOfType(RefusedException.class)
          .isThrownBy(() -> file.append(LogFile.MAX_LENGTH, new byte[1]));
    }
    assertThat(Files.size(path)).isEqualTo(before);
  }

  private static LayerRow layer(long id, NodeRole role) {
    UUID uuid = new UUID(2, id);
    return new LayerRow(uuid, POOL, uuid, new UUID(3, id), null, role, uuid + ".qcow2", id, 0, 0);
  }

  private static DiskRow disk(long id, String name) {
    return new DiskRow(
        new UUID(3, id), POOL, new UUID(2, id), name, 5, new UUID(2, id), null, 7, 0);
  }

  @Test
  void keepsEveryKindOfRow() throws IOException {
    tables.addMember(new MemberRow(POOL, "host\\N\t1", MemberRow.Role.WITNESS));
    tables.insert(layer(1, NodeRole.SNAPSHOT));
    tables.insert(disk(1, "dünn\n\r\t\\ 雪"));
    UUID snapshot = new UUID(4, 1);
    tables.insert(
        new SnapshotRow(
            snapshot,
            new UUID(3, 1),
            "s",
            SnapshotKind.COMPUTE,
            new UUID(2, 1),
            "\\N",
            true,
            null,
            false,
            9));
    tables.insert(new HoldRow(snapshot, "", "two\nlines", 3));
    tables.insert(new DeletedRow(new UUID(2, 1), new UUID(4, 2), "gone", 4));
    tables.insert(new IntentRow(new UUID(5, 1), POOL, new UUID(2, 1), "verb", "a=b\nc=d\n", 5));
    tables.insert(
        JobRow.queued(new UUID(6, 1), POOL, new UUID(2, 1), "merge", "p/d@s", "run=x\n", 6)
            .withTerms(100, "22:00-06:00")
            .withProgress(10, 4)
            .withFreed(3));
    tables.addDiskIo(
        new UUID(3, 1),
        new DiskIo(new GuestIo(1, 2, 3, 4, 5, 6), new HostIo(7, 8, 9, 10, 11, 12, 13)));
    commit();

    Tables again = read(path);
    // Ten built-in kinds, and the row of this host.
    assertThat(dump(again)).isEqualTo(dump(tables)).hasSize(11);
    assertThat(again.disks()).isEqualTo(tables.disks());
    assertThat(again.jobs()).isEqualTo(tables.jobs());
    assertThat(again.snapshots(new UUID(3, 1))).isEqualTo(tables.snapshots(new UUID(3, 1)));
    assertThat(again.intents(POOL)).isEqualTo(tables.intents(POOL));
    assertThat(again.diskIo(new UUID(3, 1))).isEqualTo(tables.diskIo(new UUID(3, 1)));
  }

  /// Random transactions, then the file is cut at every sort of place.
  @SeededTest(1)
  void isWholeHoweverShortItWasCut(Seed seed) throws IOException {
    RandomGenerator random = seed.random();
    List<Long> ends = new ArrayList<>(List.of(Files.size(path)));
    List<TreeSet<String>> states = new ArrayList<>(List.of(dump(tables)));
    for (int i = 0; i < 60; i++) {
      changeSomething(random);
      commit();
      ends.add(Files.size(path));
      states.add(dump(tables));
    }
    byte[] all = Files.readAllBytes(path);
    Path copy = TestLog.create(folder.resolve("copy"), POOL).path();
    for (int i = 0; i < 200; i++) {
      int cut = random.nextInt(Math.toIntExact(ends.getFirst()), all.length + 1);
      int last = (int) ends.stream().filter(end -> end <= cut).count() - 1;
      byte[] part = Arrays.copyOf(all, cut);
      if (random.nextBoolean()) {
        // Some file systems make a file longer before its bytes are there.
        part = Arrays.copyOf(part, cut + random.nextInt(3000));
      }
      Files.write(copy, part);
      assertThat(dump(read(copy))).as("cut at %d", cut).isEqualTo(states.get(last));

      TestLog next = new TestLog(folder.resolve("copy"), POOL);
      Tables more = next.begin();
      more.insert(layer(1000 + i, NodeRole.ACTIVE));
      next.commit(more);
      assertThat(dump(read(copy))).isEqualTo(dump(more)).hasSize(states.get(last).size() + 1);
    }
  }

  private void changeSomething(RandomGenerator random) {
    for (int i = random.nextInt(1, 5); i > 0; i--) {
      long id = random.nextInt(12);
      UUID layer = new UUID(2, id);
      if (tables.layer(layer).isEmpty()) {
        tables.insert(layer(id, NodeRole.ACTIVE));
      } else if (random.nextBoolean()) {
        tables.update(tables.layer(layer).orElseThrow().withRole(NodeRole.RETIRED, i));
      } else {
        tables.deleteLayer(layer);
      }
    }
  }

  @Test
  void isNotCutWhereItIsDamaged() throws IOException {
    for (int i = 0; i < 9; i++) {
      tables.insert(layer(i, NodeRole.ACTIVE));
      commit();
    }
    byte[] bytes = Files.readAllBytes(path);
    bytes[bytes.length / 2] ^= 1;
    Files.write(path, bytes);
    assertThatExceptionOfType(DamagedLogException.class)
        .isThrownBy(() -> read(path))
        .withMessageContaining("damaged");
    assertThat(path).hasBinaryContent(bytes);
  }

  @Test
  void readsWhatAnotherProgramWrote() throws IOException {
    TestLog their = log.again();
    for (int i = 0; i < 20; i++) {
      Tables other = their.begin();
      other.insert(layer(i, NodeRole.ACTIVE));
      their.commit(other);
      LogState state = log.read();
      assertThat(log.read()).as("nothing new").isSameAs(state);
      tables = log.begin();
      assertThat(dump(tables)).isEqualTo(dump(other));
      tables.deleteLayer(new UUID(2, i - 1L));
      commit();
    }
  }

  /// Its flush failed after another program had read it.
  @Test
  void seesThatATransactionWasTakenBack() throws IOException {
    byte[] before = Files.readAllBytes(path);
    tables.insert(layer(1, NodeRole.ACTIVE));
    commit();
    TestLog their = log.again();
    their.read();
    Files.write(path, before);
    TestLog again = log.again();
    Tables own = again.begin();
    own.insert(layer(2, NodeRole.ACTIVE));
    again.commit(own);

    assertThat(dump(their.begin())).isEqualTo(dump(own));
  }

  @Test
  void isWrittenAnewWhenMostOfItIsOutdated() throws IOException {
    TestLog reader = log.again();
    reader.read();
    tables.insert(disk(1, "d"));
    for (int i = 0; i < 9000; i++) {
      tables.update(tables.disk(new UUID(3, 1)).orElseThrow().withSize(i));
      if (i % 3 == 0) {
        // Many rows a transaction, so that the test needs few flushes.
        tables.insert(layer(i, NodeRole.ACTIVE));
      }
      if (i % 90 == 0) {
        for (LayerRow row : tables.layersOfPool(POOL)) {
          tables.deleteLayer(row.id());
        }
        tables.insert(layer(i + 10_000L, NodeRole.ACTIVE));
      }
      if (i % 30 == 0) {
        commit();
      }
    }
    commit();
    assertThat(Files.size(path)).isLessThan(1_000_000);
    assertThat(log.read().baseLength()).as("compacted").isGreaterThan(300);
    assertThat(dump(reader.begin())).isEqualTo(dump(tables));
    try (Stream<Path> files = Files.walk(folder.resolve("pool"))) {
      assertThat(files.filter(Files::isRegularFile).map(file -> String.valueOf(file.getFileName())))
          .containsExactlyInAnyOrder("varve-books", "varve-pool.json", "varve-pool.lock");
    }
  }

  @Test
  void namesNoFileOfAnotherPlace() throws IOException {
    UUID id = new UUID(2, 1);
    tables.layers.put(
        new LayerRow(id, POOL, id, id, null, NodeRole.ACTIVE, "../../../etc/passwd", 1, 0, 1));
    log.commit(tables);
    assertThatExceptionOfType(DamagedLogException.class)
        .isThrownBy(() -> read(path))
        .withMessageContaining("passwd");
  }

  @Test
  void isNotThatOfAnotherPool() {
    assertThatExceptionOfType(DamagedLogException.class)
        .isThrownBy(() ->
            new LogFormat(path, new UUID(9, 9)).decode(null, LogFile.read(path, null), _ -> {}));
  }
}
