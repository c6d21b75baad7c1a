// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.metadata;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;

import io.varve.engine.catalog.DeletedRow;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.HoldRow;
import io.varve.engine.catalog.IntentRow;
import io.varve.engine.catalog.JobRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.MemberRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.model.DiskIo;
import io.varve.engine.model.GuestIo;
import io.varve.engine.model.HostIo;
import io.varve.engine.model.NodeRole;
import io.varve.engine.model.PoolKind;
import io.varve.engine.model.QuorumProfile;
import io.varve.engine.model.SnapshotKind;
import io.varve.testkit.Seed;
import io.varve.testkit.SeededTest;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.TreeSet;
import java.util.UUID;
import java.util.random.RandomGenerator;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// The file of a pool's books.
class LogFileTest {
  private static final UUID POOL = new UUID(1, 1);

  @TempDir Path folder;
  private Path path;
  private final Tables tables = new Tables();
  private LogFile file;

  @BeforeEach
  void begin() throws IOException {
    path = folder.resolve(LogFile.NAME);
    file = new LogFile(path, POOL);
    tables.insert(new PoolRow(POOL, "p", "", PoolKind.VIRTUAL, QuorumProfile.QUORUM, 0));
    tables.keep();
    file.writeWhole(tables);
  }

  private void commit() throws IOException {
    file.append(tables);
    tables.keep();
  }

  /// All rows, in an order that does not depend on how they came.
  private static TreeSet<String> dump(Tables tables) {
    TreeSet<String> rows = new TreeSet<>();
    for (Table<?> table : tables.all()) {
      table.forEach((id, row) -> {
        StringBuilder line = new StringBuilder();
        RowCodec.write(line, table, id, row);
        rows.add(line.toString());
      });
    }
    return rows;
  }

  private static Tables read(Path path) throws IOException {
    Tables tables = new Tables();
    new LogFile(path, POOL).read(tables);
    return tables;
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
    assertThat(dump(again)).isEqualTo(dump(tables)).hasSize(10);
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
    Path copy = folder.resolve("copy");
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

      Tables more = new Tables();
      LogFile next = new LogFile(copy, POOL);
      next.read(more);
      more.insert(layer(1000 + i, NodeRole.ACTIVE));
      next.append(more);
      more.keep();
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
    Tables other = new Tables();
    LogFile their = new LogFile(path, POOL);
    for (int i = 0; i < 20; i++) {
      their.read(other);
      other.insert(layer(i, NodeRole.ACTIVE));
      their.append(other);
      other.keep();
      assertThat(file.read(tables)).isTrue();
      assertThat(file.read(tables)).isFalse();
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
    Tables other = new Tables();
    LogFile their = new LogFile(path, POOL);
    their.read(other);
    Files.write(path, before);
    LogFile again = new LogFile(path, POOL);
    Tables own = new Tables();
    again.read(own);
    own.insert(layer(2, NodeRole.ACTIVE));
    again.append(own);

    their.read(other);
    assertThat(dump(other)).isEqualTo(dump(own));
  }

  @Test
  void isWrittenAnewWhenMostOfItIsOutdated() throws IOException {
    Tables other = new Tables();
    LogFile reader = new LogFile(path, POOL);
    reader.read(other);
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
    reader.read(other);
    assertThat(dump(other)).isEqualTo(dump(tables));
    assertThat(folder.toFile().list()).containsExactly(LogFile.NAME);
  }

  @Test
  void namesNoFileOfAnotherPlace() throws IOException {
    UUID id = new UUID(2, 1);
    tables.layers.put(
        new LayerRow(id, POOL, id, id, null, NodeRole.ACTIVE, "../../../etc/passwd", 1, 0, 1));
    commit();
    assertThatExceptionOfType(DamagedLogException.class)
        .isThrownBy(() -> read(path))
        .withMessageContaining("passwd");
  }

  @Test
  void isNotThatOfAnotherPool() {
    assertThatExceptionOfType(DamagedLogException.class)
        .isThrownBy(() -> new LogFile(path, new UUID(9, 9)).read(new Tables()));
  }
}
