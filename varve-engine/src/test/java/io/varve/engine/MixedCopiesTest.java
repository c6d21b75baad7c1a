// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.POOL;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.internal.store.metadata.MemoryCatalog;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.RescanSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotView;
import io.varve.testkit.SeededTest;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicLong;
import java.util.random.RandomGenerator;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A pool is copied, and both go on. Then books or layers of the copy are put into the pool, as
/// from a backup. What the files hold then is what counts: a verb takes what it was told to, or
/// refuses.
final class MixedCopiesTest {
  private static final int BLOCKS = 8;
  private static final int FIRST_STEPS = 14;
  private static final int MOST_STEPS_APART = 4;
  private static final int STEPS_MIXED = 8;

  @TempDir Path root;
  private RandomGenerator random;
  private final AtomicLong time = new AtomicLong(TestBed.START.toEpochMilli());
  private int number;
  private int homes;

  private final List<String> log = new ArrayList<>();

  /// Layers whose states a verb was told to delete.
  private final Set<UUID> deleted = new HashSet<>();

  /// Disks and snapshots by their names, or by the names of their files.
  private record States(Map<UUID, String> names, Map<UUID, Integer> contents) {}

  @SeededTest(3)
  void aVerbTakesNothingThatItWasNotToldTo(RandomGenerator generator) throws IOException {
    random = generator;
    Path pool = root.resolve("pool");
    Path copy = root.resolve("copy");
    MemoryCatalog own = new MemoryCatalog();
    try (Varve varve = home(own)) {
      varve.pools().create(PoolSpec.virtual(POOL, pool));
      work(varve, FIRST_STEPS);
    }
    copy(pool, copy);
    // The fewer, the harder it is to see that they went different ways.
    workIn(pool, random.nextInt(MOST_STEPS_APART));
    // The books of the copy may bring its deletes with them.
    deleted.clear();
    if (random.nextBoolean()) {
      flattenAll(copy);
    } else {
      workIn(copy, random.nextInt(MOST_STEPS_APART));
    }
    mix(copy, pool);

    Path files = root.resolve("files");
    copy(pool, files);
    Files.delete(files.resolve("varve-books"));
    States before = statesIn(files);
    try (Varve varve = home(own)) {
      for (int i = 0; i < STEPS_MIXED; i++) {
        takeAway(varve);
      }
    }
    Files.delete(pool.resolve("varve-books"));
    States after = statesIn(pool);
    before.contents.forEach((id, content) -> {
      if (!deleted.contains(id)) {
        assertThat(after.contents.get(id))
            .as("%s, %s, after%n%s", before.names.get(id), id, String.join("\n", log))
            .isEqualTo(content);
      }
    });
  }

  /// Its row tells that it stands alone, and no file is missing or unknown.
  @Test
  void aCloneKeepsItsBaseThoughItWasFlattenedInACopy() throws IOException {
    Path copy = root.resolve("copy");
    try (TestBed bed = new TestBed(root).withPool().withDisk("d", BLOCKS * BLOCK)) {
      bed.write("d", 0, 1, BLOCK);
      bed.varve.snapshots().create(at("d"), "s", SnapshotKindChoice.AUTO);
      bed.varve.clones().fast(at("d@s"), "c");
      copy(bed.folder, copy);
      try (Varve varve = home(new MemoryCatalog())) {
        varve.pools().rescan(copy);
        varve.clones().flatten(at("c"));
        varve.jobs().runAll(POOL);
      }
      put(copy.resolve("varve-books"), bed.books());

      assertThatThrownBy(() -> bed.varve.disks().delete(at("d"), true, Duration.ZERO))
          .isInstanceOf(BusyException.class);
      bed.varve.pools().rescan(POOL, RescanSpec.REFUSE);
      assertThat(bed.read("c", 0)).isEqualTo(1);
    }
  }

  private Varve home(MemoryCatalog catalog) throws IOException {
    Path home = Files.createDirectories(root.resolve("home" + homes++));
    return Varve.open(
        EngineConfig.of(home, catalog)
            .withIds(TestIds.next())
            .withClock(() -> Instant.ofEpochMilli(time.incrementAndGet())));
  }

  private void workIn(Path pool, int steps) throws IOException {
    log.add("in " + pool.getFileName());
    try (Varve varve = home(new MemoryCatalog())) {
      varve.pools().rescan(pool);
      work(varve, steps);
    }
  }

  /// All files stay where they are.
  private void flattenAll(Path pool) throws IOException {
    log.add("clones of " + pool.getFileName() + " are flattened");
    try (Varve varve = home(new MemoryCatalog())) {
      varve.pools().rescan(pool);
      for (DiskView disk : varve.disks().list(POOL)) {
        if (disk.clonedFrom() != null) {
          varve.clones().flatten(at(disk.name()));
        }
      }
      varve.jobs().runAll(POOL);
    }
  }

  private void work(Varve varve, int steps) {
    for (int i = 0; i < steps; i++) {
      List<String> disks = varve.disks().list(POOL).stream().map(DiskView::name).toList();
      String name = "n" + ++number;
      if (disks.isEmpty()) {
        varve.disks().create(POOL, name, DiskSpec.of(BLOCKS * BLOCK));
        continue;
      }
      String disk = pick(disks);
      List<String> snapshots =
          varve.snapshots().list(at(disk)).stream().map(SnapshotView::name).toList();
      int draw = random.nextInt(10);
      log.add(draw + " " + disk + " " + snapshots + " " + name);
      if (draw < 3 || snapshots.isEmpty()) {
        write(varve, disk);
        varve.snapshots().create(at(disk), name, SnapshotKindChoice.AUTO);
        write(varve, disk);
      } else if (draw < 5) {
        varve.clones().fast(at(disk).at(pick(snapshots)), name);
        write(varve, name);
      } else if (draw < 7) {
        DiskAddress snapshot = at(disk).at(pick(snapshots));
        deleted.add(id(varve.snapshots().show(snapshot).file()));
        varve.snapshots().delete(List.of(snapshot), Duration.ZERO);
        varve.jobs().runAll(POOL);
      } else if (varve.disks().show(at(disk)).clonedFrom() != null) {
        if (draw < 9) {
          varve.clones().flatten(at(disk));
          varve.jobs().runAll(POOL);
        } else {
          varve.clones().promote(at(disk));
        }
      }
    }
  }

  private void write(Varve varve, String disk) {
    byte[] data = new byte[BLOCK];
    Arrays.fill(data, (byte) ++number);
    long at = (long) random.nextInt(BLOCKS) * BLOCK;
    varve.data().write(at(disk), at, new ByteArrayInputStream(data), BLOCK);
  }

  /// Books of the copy, or one of its files, or both. Or its books and each file that the pool
  /// lacks.
  private void mix(Path copy, Path pool) throws IOException {
    int draw = random.nextInt(5);
    if (draw != 1) {
      log.add("books of the copy");
      put(copy.resolve("varve-books"), pool.resolve("varve-books"));
    } else {
      deleted.clear();
    }
    if (draw > 2) {
      log.add("layers that only the copy has");
      for (Path file : TestBed.files(copy.resolve("layers"))) {
        Path place = pool.resolve("layers").resolve(file.getFileName());
        if (!Files.exists(place)) {
          put(file, place);
        }
      }
    } else if (draw != 0) {
      Path file = pick(TestBed.files(copy.resolve("layers")));
      log.add("layer of the copy: " + file.getFileName());
      put(file, pool.resolve("layers").resolve(file.getFileName()));
    }
  }

  static void put(Path from, Path to) throws IOException {
    Files.copy(from, to, StandardCopyOption.REPLACE_EXISTING, StandardCopyOption.COPY_ATTRIBUTES);
  }

  /// One more verb that deletes or merges, which may be refused.
  private void takeAway(Varve varve) {
    try {
      List<DiskView> disks = varve.disks().list(POOL);
      if (disks.isEmpty()) {
        return;
      }
      DiskView disk = pick(disks);
      List<SnapshotView> snapshots = varve.snapshots().list(at(disk.name()));
      Set<UUID> gone = new HashSet<>();
      int draw = random.nextInt(6);
      log.add("take " + draw + " " + disk.name());
      switch (draw) {
        case 0 -> {
          varve.disks().delete(at(disk.name()), true, Duration.ZERO);
          gone.add(id(disk.file()));
          snapshots.forEach(each -> gone.add(id(each.file())));
        }
        case 1, 2 -> {
          if (!snapshots.isEmpty()) {
            SnapshotView snapshot = pick(snapshots);
            varve.snapshots().delete(List.of(at(disk.name()).at(snapshot.name())), Duration.ZERO);
            gone.add(id(snapshot.file()));
          }
        }
        case 3 -> varve.pools().compact(POOL, false);
        case 4 -> varve.pools().collect(POOL, true);
        default -> varve.clones().flatten(at(disk.name()));
      }
      deleted.addAll(gone);
      varve.jobs().runAll(POOL);
    } catch (VarveException e) {
      log.add("refused: " + e.getMessage());
    }
  }

  private static UUID id(Path file) {
    return UUID.fromString(file.getFileName().toString().replace(".qcow2", ""));
  }

  /// What the files hold, as a home that has never seen them finds it.
  private States statesIn(Path pool) throws IOException {
    States found = new States(new HashMap<>(), new HashMap<>());
    try (Varve varve = home(new MemoryCatalog())) {
      RescanChoices.rescan(varve, () -> varve.pools().rescan(pool));
      for (DiskView disk : varve.disks().list(POOL)) {
        add(varve, found, at(disk.name()), disk.file());
        for (SnapshotView each : varve.snapshots().list(at(disk.name()))) {
          add(varve, found, at(disk.name()).at(each.name()), each.file());
        }
      }
    }
    return found;
  }

  /// What cannot be read whole is nothing that a verb could take.
  private static void add(Varve varve, States found, DiskAddress state, Path file) {
    try (DiskSession session = varve.data().open(state, false)) {
      ByteBuffer all = ByteBuffer.allocate((int) session.size());
      session.read(0, all);
      found.names.put(id(file), state.toString());
      found.contents.put(id(file), Arrays.hashCode(all.array()));
    } catch (VarveException _) {
      // Its base is missing.
    }
  }

  private <T> T pick(List<T> from) {
    return from.get(random.nextInt(from.size()));
  }

  static void copy(Path from, Path to) throws IOException {
    try (Stream<Path> all = Files.walk(from)) {
      for (Path each : all.toList()) {
        Files.copy(each, to.resolve(from.relativize(each)), StandardCopyOption.COPY_ATTRIBUTES);
      }
    }
  }
}
