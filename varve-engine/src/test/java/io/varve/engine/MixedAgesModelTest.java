// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.KIB;
import static io.varve.engine.TestBed.POOL;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.integrity.ScrubSpec;
import io.varve.engine.internal.store.metadata.MemoryCatalog;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.RescanSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.view.Internals;
import io.varve.testkit.SeededTest;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Function;
import java.util.random.RandomGenerator;
import org.junit.jupiter.api.io.TempDir;

/// Mixes the files of three moments of a random history. Whatever can be read after a rescan, and
/// after a choice that it offers, has contents that it really had.
final class MixedAgesModelTest {
  private static final int BLOCKS = 4;
  private static final int MOST_STEPS_APART = 8;
  private static final int MIXES = 8;
  private static final String LOG = "varve-books";

  @TempDir Path root;
  private RandomGenerator random;
  private int number;
  private final List<String> log = new ArrayList<>();
  private final List<Path> moments = new ArrayList<>();

  /// The contents that each layer has had as a disk or snapshot, by file name.
  private final Map<String, Set<Integer>> layers = new HashMap<>();

  /// The contents of each snapshot. No name is used twice.
  private final Map<String, Integer> snapshots = new HashMap<>();

  private record State(DiskAddress address, String file, int content) {}

  @SeededTest(2)
  void everyDiskAndSnapshotHasContentsThatItHad(RandomGenerator generator) throws IOException {
    random = generator;
    try (TestBed bed = new TestBed(root).withPool().withDisk("d", BLOCKS * BLOCK)) {
      bed.write("d", 0, 255, BLOCKS * BLOCK);
      if (random.nextBoolean()) {
        // A compaction needs a layer with several readers.
        bed.varve.snapshots().create(at("d"), "template", SnapshotKindChoice.AUTO);
        bed.varve.clones().fast(at("d@template"), "c");
        remember(bed.varve);
        bed.varve.snapshots().delete(List.of(at("d@template")), Duration.ZERO);
      }
      for (int moment = 0; moment < 3; moment++) {
        int steps = 1 + random.nextInt(MOST_STEPS_APART);
        for (int i = 0; i < steps; i++) {
          step(bed);
        }
        log.add("moment " + moment);
        moments.add(root.resolve("moment" + moment));
        MixedCopiesTest.copy(bed.folder, moments.getLast());
      }
    }
    requireNoQuestion(pick(moments), random.nextBoolean());
    int history = log.size();
    for (int i = 0; i < MIXES; i++) {
      log.subList(history, log.size()).clear();
      mixAndRescan();
    }
  }

  private void step(TestBed bed) {
    Varve varve = bed.varve;
    List<DiskView> disks = varve.disks().list(POOL);
    DiskView view = pick(disks);
    DiskAddress disk = at(view.name());
    List<SnapshotView> taken = varve.snapshots().list(disk);
    DiskAddress snapshot = taken.isEmpty() ? disk : disk.at(pick(taken).name());
    String name = "n" + ++number;
    Duration grace = random.nextInt(4) == 0 ? Duration.ofDays(1) : Duration.ZERO;
    int draw = taken.isEmpty() && random.nextBoolean() ? 0 : random.nextInt(16);
    log.add(draw + " " + snapshot + " " + name);
    if (draw < 3) {
      varve.snapshots().create(disk, name, SnapshotKindChoice.AUTO);
    } else if (draw < 6 && !taken.isEmpty()) {
      varve.clones().fast(snapshot, name);
      remember(varve);
      write(bed, name);
    } else if (draw < 9 && !taken.isEmpty()) {
      varve.snapshots().delete(List.of(snapshot), grace);
    } else if (draw < 11 && !taken.isEmpty()) {
      if (random.nextBoolean()) {
        varve.snapshots().revert(snapshot, name);
      } else {
        varve.snapshots().revertAndDiscard(snapshot);
      }
    } else if (draw == 11 && disks.size() > 1) {
      varve.disks().delete(disk, true, grace);
    } else if (draw == 12 && view.clonedFrom() != null) {
      varve.clones().flatten(disk);
    } else if (draw == 13 && view.clonedFrom() != null) {
      varve.clones().promote(disk);
    } else if (draw == 14) {
      Internals.of(varve).integrity().update(ScrubSpec.of(POOL));
    }
    remember(varve);
    if (random.nextInt(4) > 0) {
      write(bed, pick(varve.disks().list(POOL)).name());
    }
    if (random.nextBoolean()) {
      log.add("compact");
      varve.pools().compact(POOL, false);
    }
    bed.runJobs();
  }

  private void write(TestBed bed, String disk) {
    int block = random.nextInt(BLOCKS);
    int length = random.nextInt(4) == 0 ? 4 * KIB : (1 + random.nextInt(BLOCKS - block)) * BLOCK;
    log.add("write " + disk + " " + block + " " + length);
    bed.write(disk, (long) block * BLOCK, 1 + ++number % 250, length);
    remember(bed.varve);
  }

  private void remember(Varve varve) {
    for (State state : readable(varve)) {
      layers.computeIfAbsent(state.file, _ -> new HashSet<>()).add(state.content);
      if (state.address.snapshot() != null) {
        snapshots.putIfAbsent(state.address.snapshot(), state.content);
      }
    }
  }

  private void requireNoQuestion(Path moment, boolean withLog) throws IOException {
    Path pool = root.resolve("whole");
    MixedCopiesTest.copy(moment, pool);
    if (!withLog) {
      Files.delete(pool.resolve(LOG));
    }
    try (Varve varve = open("whole-home", new MemoryCatalog())) {
      assertThat(varve.pools().rescan(pool).findings()).as(history()).isEmpty();
      requireReal(varve);
    }
  }

  private void mixAndRescan() throws IOException {
    String home = "home" + ++number;
    Path pool = root.resolve("mix" + number);
    MemoryCatalog catalog = new MemoryCatalog();
    MixedCopiesTest.copy(moments.getLast(), pool);
    if (random.nextBoolean()) {
      log.add("the home knows the newest state");
      try (Varve varve = open(home, catalog)) {
        varve.pools().rescan(pool);
      }
    }
    boolean sameLayers = mix(pool);
    int files = layerFiles(pool);
    try (Varve varve = open(home, catalog)) {
      List<String> choices = RescanChoices.of(() -> varve.pools().rescan(pool));
      log.add("choices: " + choices);
      assertThat(sameLayers && !choices.isEmpty()).as(history()).isFalse();
      requireReal(varve);
      if (!choices.isEmpty()) {
        String command = pick(choices);
        log.add(command);
        RescanChoices.run(varve, command);
        assertThat(layerFiles(pool)).as(history()).isEqualTo(files);
        assertThat(RescanChoices.of(() -> varve.pools().rescan(POOL, RescanSpec.REFUSE)))
            .as(history())
            .isEmpty();
        if (command.contains("--accept")) {
          return;
        }
      }
      List<State> offered = requireReal(varve);
      varve.jobs().runAll(POOL);
      assertThat(readable(varve)).as(history()).isEqualTo(offered);
    }
  }

  /// Changes a copy of the newest moment. Returns true if its layers stay as they are.
  private boolean mix(Path pool) throws IOException {
    Path backup = moments.get(random.nextInt(2));
    int kind = random.nextInt(4);
    log.add("mix " + kind + " with " + backup.getFileName());
    Function<String, Path> source =
        switch (kind) {
          case 0 -> file -> Files.exists(backup.resolve(file)) ? backup : moments.getLast();
          case 1 ->
              file ->
                  Files.exists(backup.resolve(file)) && random.nextBoolean()
                      ? backup
                      : moments.getLast();
          case 2 -> _ -> pick(moments);
          default -> _ -> moments.getLast();
        };
    for (String file : names("layers")) {
      restore(source.apply(file), file, pool);
    }
    // A restore replaces checksum files, and deletes none.
    for (String file : names("checksums")) {
      Path from = source.apply(file);
      if (Files.exists(from.resolve(file)) || !Files.exists(pool.resolve(file))) {
        restore(
            Files.exists(from.resolve(file))
                ? from
                : pick(moments.stream().filter(it -> Files.exists(it.resolve(file))).toList()),
            file,
            pool);
      }
    }
    restore(random.nextInt(4) == 0 ? root : pick(moments), LOG, pool);
    return kind == 3;
  }

  private Set<String> names(String folder) {
    Set<String> names = new TreeSet<>();
    moments.stream()
        .map(moment -> moment.resolve(folder))
        .filter(Files::isDirectory)
        .flatMap(each -> TestBed.files(each).stream())
        .forEach(file -> names.add(folder + "/" + file.getFileName()));
    return names;
  }

  private void restore(Path moment, String file, Path pool) throws IOException {
    Files.deleteIfExists(pool.resolve(file));
    if (Files.exists(moment.resolve(file))) {
      log.add(file + " of " + moment.getFileName());
      Files.createDirectories(pool.resolve(file).getParent());
      MixedCopiesTest.put(moment.resolve(file), pool.resolve(file));
    }
  }

  private static int layerFiles(Path pool) {
    Path aside = pool.resolve("set-aside");
    return TestBed.files(pool.resolve("layers")).size()
        + (Files.exists(aside) ? TestBed.files(aside).size() : 0);
  }

  private Varve open(String home, MemoryCatalog catalog) throws IOException {
    Instant later = TestBed.START.plus(Duration.ofHours(12));
    return Varve.open(
        EngineConfig.of(Files.createDirectories(root.resolve(home)), catalog)
            .withProgress(TestBed.collecting(log))
            .withIds(TestIds.next())
            .withClock(() -> later));
  }

  private List<State> requireReal(Varve varve) {
    List<State> states = readable(varve);
    for (State state : states) {
      assertThat(layers.get(state.file)).as("%s%n%s", state, history()).contains(state.content);
      assertThat(snapshots.getOrDefault(state.address.snapshot(), state.content))
          .as("%s%n%s", state, history())
          .isEqualTo(state.content);
    }
    return states;
  }

  private static List<State> readable(Varve varve) {
    List<State> states = new ArrayList<>();
    for (DiskView disk : varve.disks().list(POOL)) {
      read(varve, at(disk.name()), disk.file(), states);
      for (SnapshotView each : varve.snapshots().list(at(disk.name()))) {
        read(varve, at(disk.name()).at(each.name()), each.file(), states);
      }
    }
    return states;
  }

  private static void read(Varve varve, DiskAddress address, Path file, List<State> states) {
    try (DiskSession session = varve.data().open(address, false)) {
      ByteBuffer all = ByteBuffer.allocate((int) session.size());
      session.read(0, all);
      states.add(new State(address, file.getFileName().toString(), Arrays.hashCode(all.array())));
    } catch (VarveException _) {
      // It is refused, or lacks a file.
    }
  }

  private String history() {
    return String.join("\n", log);
  }

  private <T> T pick(List<T> from) {
    return from.get(random.nextInt(from.size()));
  }
}
