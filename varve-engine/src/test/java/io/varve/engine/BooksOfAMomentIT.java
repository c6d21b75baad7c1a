// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.POOL;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.internal.store.metadata.MemoryCatalog;
import io.varve.engine.model.AdoptSpec;
import io.varve.engine.model.ApplySpec;
import io.varve.engine.model.DiffSpec;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.RescanSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotView;
import io.varve.image.LayerFormat;
import io.varve.testkit.Effort;
import io.varve.testkit.MemoryFolder;
import io.varve.testkit.QemuTools;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.api.io.TempDir;

/// A pool's books and the home are copied while a verb is under way, and come back after the disk
/// was worked with. Recovery finds an intent whose verb had its end long ago: nothing that the
/// files hold may be lost by it.
@Tag("slow")
final class BooksOfAMomentIT {
  private static final Duration DAY = Duration.ofDays(1);

  @TempDir(factory = MemoryFolder.class)
  Path root;

  private final AtomicInteger runs = new AtomicInteger();

  /// Otherwise only some scenarios are combined with every later change.
  private static final boolean ALL = !System.getProperty("varve.iterations", "").isBlank();

  /// @param always whether it is combined with every later change in the default suite too
  private record Scenario(
      String name, Consumer<Varve> before, Consumer<Varve> verb, boolean always) {
    private Scenario(String name, Consumer<Varve> before, Consumer<Varve> verb) {
      this(name, before, verb, false);
    }
  }

  private static void take(Varve varve, String disk, String snapshot) {
    varve.snapshots().create(at(disk), snapshot, SnapshotKindChoice.AUTO);
  }

  private static void deleteAndMerge(Varve varve, String snapshot) {
    varve.snapshots().delete(at(snapshot));
    varve.jobs().runAll(null);
  }

  private static void copy(Varve varve) {
    copy(varve, null, "d@s2", ApplySpec.USUAL);
  }

  private static void copyFirst(Varve varve) {
    copy(varve, null, "d@s1", ApplySpec.USUAL);
  }

  /// Nothing stands on what comes then.
  private static void copySecond(Varve varve) {
    copy(varve, at("d@s1"), "d@s2", ApplySpec.USUAL.withStay(true));
  }

  private static void copy(Varve varve, @Nullable DiskAddress from, String to, ApplySpec spec) {
    ByteArrayOutputStream out = new ByteArrayOutputStream();
    varve.diffs().send(from, at(to), DiffSpec.USUAL, out);
    varve.diffs().apply(at("p/new"), new ByteArrayInputStream(out.toByteArray()), spec);
  }

  /// One with snapshots inside, as external storage has them.
  private static void makeImage(Varve varve) {
    makePlace(varve);
    for (int i = 1; i < 3; i++) {
      byte[] block = new byte[BLOCK];
      Arrays.fill(block, (byte) i);
      varve.data().write(at("san/image"), 0, new ByteArrayInputStream(block), BLOCK);
      take(varve, "san/image", "s" + i);
    }
  }

  private static void makePlace(Varve varve) {
    Path place = varve.pools().list().getFirst().path().resolveSibling("san");
    try {
      Files.createDirectories(place);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    varve.pools().create(PoolSpec.external("san", place));
    varve.disks().create("san", "image", DiskSpec.of(MIB));
  }

  private static void makeStranger(Varve varve) {
    makePlace(varve);
    varve.disks().unregister(at("san/image"));
  }

  private static void adoptImage(Varve varve) {
    Path image = varve.pools().list().getLast().path().resolve("image.qcow2");
    varve
        .upkeep()
        .adopt(
            new AdoptSpec(
                POOL, List.of(new AdoptSpec.Top("new", image)), List.of(), List.of(), true, false));
  }

  /// base <- middle <- top, as `qemu-img create -b` makes them, each with a block of its own.
  private static void makeChain(Varve varve) {
    QemuTools qemu = QemuTools.require();
    Path place = varve.pools().list().getFirst().path().resolveSibling("images");
    try {
      Files.createDirectories(place);
      String base = null;
      for (String name : List.of("base", "middle", "top")) {
        List<String> create = new ArrayList<>(List.of("create", "-q", "-f", "qcow2"));
        create.addAll(base == null ? List.of() : List.of("-b", base, "-F", "qcow2"));
        create.addAll(List.of(place.resolve(name).toString(), "2M"));
        qemu.img(create.toArray(String[]::new)).ok();
        int block = name.length() - 2;
        qemu.io(place.resolve(name), List.of("write -P " + block + " " + block * 64 + "k 64k"));
        base = name;
      }
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private static void adoptChain(Varve varve) {
    adoptChain(varve, false);
  }

  private static void adoptChain(Varve varve, boolean copy) {
    Path top = varve.pools().list().getFirst().path().resolveSibling("images").resolve("top");
    List<AdoptSpec.Top> disks = List.of(new AdoptSpec.Top("new", top));
    varve.upkeep().adopt(new AdoptSpec(POOL, disks, List.of(), List.of(), copy, false));
    if (copy) {
      TestBed.files(top.getParent()).forEach(BooksOfAMomentIT::delete);
    }
  }

  private static void delete(Path file) {
    try {
      Files.delete(file);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private static void importImage(Varve varve) {
    Path image = varve.disks().show(at("san/image")).file();
    varve.disks().importImage(POOL, "new", image, LayerFormat.QCOW2);
  }

  private static Stream<Scenario> scenarios() {
    Consumer<Varve> nothing = _ -> {};
    return Stream.of(
        new Scenario("snapshot", nothing, v -> take(v, "d", "new")),
        new Scenario(
            "snapshot that is deleted since",
            nothing,
            v -> {
              take(v, "d", "new");
              v.data().write(at("d"), 0, new ByteArrayInputStream(new byte[] {5}), 1);
              deleteAndMerge(v, "d@new");
            }),
        new Scenario("revert", nothing, v -> v.snapshots().revertAndDiscard(at("d@s1"))),
        new Scenario(
            "revert and keep", nothing, v -> v.snapshots().revert(at("d@s1"), "kept"), true),
        new Scenario("delete and merge", nothing, v -> deleteAndMerge(v, "d@s1")),
        new Scenario("clone", nothing, v -> v.clones().fast(at("d@s1"), "new")),
        new Scenario("full clone", nothing, v -> v.clones().full(at("d@s1"), "new", null)),
        new Scenario("create", nothing, v -> v.disks().create(POOL, "new", DiskSpec.of(MIB))),
        new Scenario("receive", nothing, BooksOfAMomentIT::copy),
        new Scenario(
            "receive beside others", BooksOfAMomentIT::copyFirst, BooksOfAMomentIT::copySecond),
        new Scenario("adopt", BooksOfAMomentIT::makeStranger, BooksOfAMomentIT::adoptImage),
        new Scenario(
            "adopt a chain", BooksOfAMomentIT::makeChain, BooksOfAMomentIT::adoptChain, true),
        new Scenario("adopt copies", BooksOfAMomentIT::makeChain, v -> adoptChain(v, true), true),
        new Scenario(
            "import with snapshots",
            BooksOfAMomentIT::makeImage,
            BooksOfAMomentIT::importImage,
            true),
        new Scenario("rename", nothing, v -> v.disks().rename(at("d"), "new")),
        new Scenario(
            "undelete",
            v -> v.disks().delete(at("d"), true, DAY),
            v -> v.disks().undelete(at("d"), null)),
        new Scenario(
            "promote",
            v -> v.clones().fast(at("d@s2"), "new"),
            v -> v.clones().promote(at("new"))));
  }

  /// What became of the disks after the verb, until the old books came back.
  private enum Since {
    /// The files alone tell then that the verb had its end.
    NOTHING(_ -> {}),
    SNAPSHOTS(BooksOfAMomentIT::workOn),
    /// The layer that took the writes at the verb's end is gone.
    REVERT(bed -> {
      for (String disk : disks(bed)) {
        bed.varve.snapshots().revertAndDiscard(at(disk + "@" + snapshots(bed, disk).getFirst()));
        bed.write(disk, 3L * BLOCK, 7, BLOCK);
      }
    }),
    /// The lowest layer is merged away.
    FIRST_DELETED(bed -> delete(bed, 0, 1)),
    LAST_DELETED(bed -> delete(bed, 1, Integer.MAX_VALUE)),
    ALL_DELETED(bed -> delete(bed, 0, Integer.MAX_VALUE));

    private final Consumer<TestBed> work;

    Since(Consumer<TestBed> work) {
      this.work = work;
    }

    private static void delete(TestBed bed, int from, int to) {
      workOn(bed);
      for (String disk : disks(bed)) {
        List<String> names = snapshots(bed, disk);
        names
            .subList(from, Math.min(to, names.size()))
            .forEach(name -> bed.varve.snapshots().delete(at(disk + "@" + name)));
      }
      bed.runJobs();
    }

    /// Those with snapshots.
    private static List<String> disks(TestBed bed) {
      return bed.varve.disks().list(POOL).stream()
          .map(DiskView::name)
          .filter(disk -> !snapshots(bed, disk).isEmpty())
          .toList();
    }

    private static List<String> snapshots(TestBed bed, String disk) {
      return bed.varve.snapshots().list(at(disk)).stream().map(SnapshotView::name).toList();
    }
  }

  @TestFactory
  Stream<DynamicTest> nothingIsLostByBooksOfTheMidstOfAVerb() {
    return Effort.sample(
        scenarios()
            .flatMap(each ->
                Stream.of(Since.values())
                    .filter(since -> ALL || each.always || since.compareTo(Since.REVERT) < 0)
                    .map(since ->
                        DynamicTest.dynamicTest(
                            each.name + ", since then " + since, () -> everyMoment(each, since)))));
  }

  private void everyMoment(Scenario scenario, Since since) throws IOException {
    for (int step = 0; atMoment(scenario, step, since); step++) {
      assertThat(step).isLessThan(64);
    }
  }

  /// False if the verb came to its end before.
  private boolean atMoment(Scenario scenario, int moment, Since since) throws IOException {
    Path own = Files.createDirectories(root.resolve("run" + runs.incrementAndGet()));
    try (TestBed bed = new TestBed(own, new MemoryCatalog(), StepHook.NONE)) {
      bed.withPool().withDisk("d", 2 * MIB);
      for (int i = 1; i <= 2; i++) {
        bed.write("d", (long) i * BLOCK, i, BLOCK);
        take(bed.varve, "d", "s" + i);
      }
      bed.write("d", 0, 3, BLOCK);
      scenario.before.accept(bed.varve);
      StringBuilder seen = new StringBuilder();
      Map<Path, byte[]> books = run(bed, scenario.verb, moment, seen);
      if (books.isEmpty()) {
        return false;
      }
      since.work.accept(bed);
      Map<String, byte[]> expected = states(bed);
      for (Map.Entry<Path, byte[]> file : books.entrySet()) {
        Files.write(file.getKey(), file.getValue());
      }
      use(bed);
      bed.varve.pools().rescan(POOL, RescanSpec.REFUSE);
      bed.runJobs();
      comeBack(bed.varve);
      Map<String, byte[]> found = states(bed);
      expected.forEach((name, bytes) ->
          assertThat(found.get(name)).as("%s after books of %s", name, seen).isEqualTo(bytes));
      return true;
    }
  }

  /// The books of that moment, with what the home has noted beside them.
  private static Map<Path, byte[]> run(
      TestBed bed, Consumer<Varve> verb, int moment, StringBuilder seen) {
    AtomicInteger steps = new AtomicInteger();
    Map<Path, byte[]> books = new TreeMap<>();
    Path notes = bed.folder.resolveSibling("home").resolve("intents");
    try (Varve varve =
        bed.again((name, step) -> {
          if (steps.getAndIncrement() == moment) {
            seen.append(name).append(':').append(step);
            books.put(bed.books(), read(bed.books()));
            if (Files.exists(notes)) {
              TestBed.files(notes).forEach(file -> books.put(file, read(file)));
            }
          }
        })) {
      verb.accept(varve);
    }
    return books;
  }

  private static byte[] read(Path file) {
    try {
      return Files.readAllBytes(file);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private static void workOn(TestBed bed) {
    bed.varve
        .disks()
        .list(POOL)
        .forEach(disk -> {
          bed.write(disk.name(), 3L * BLOCK, 7, BLOCK);
          take(bed.varve, disk.name(), "later");
          bed.write(disk.name(), 4L * BLOCK, 8, BLOCK);
        });
  }

  /// Whatever a user may try; a refusal is as good.
  private static void use(TestBed bed) {
    for (Consumer<Varve> each :
        List.<Consumer<Varve>>of(
            v -> v.disks().list(POOL).forEach(disk -> v.disks().path(at(disk.name()))),
            v -> v.jobs().runAll(null),
            v -> v.pools().collect(POOL, false),
            v -> v.upkeep().doctor(POOL, new DoctorSpec(true, false)))) {
      try {
        each.accept(bed.varve);
      } catch (VarveException _) {
        // It names a reason and a cure.
      }
    }
  }

  /// Books that know a snapshot as deleted may be the newer ones. It can come back.
  private static void comeBack(Varve varve) {
    varve
        .snapshots()
        .deleted(null)
        .forEach(each -> varve.snapshots().undelete(at(each.disk() + "@" + each.name()), null));
  }

  private static Map<String, byte[]> states(TestBed bed) {
    Map<String, byte[]> states = new TreeMap<>();
    bed.varve
        .disks()
        .list(POOL)
        .forEach(disk -> {
          states.put(disk.name(), bed.readAll(disk.name()));
          bed.varve
              .snapshots()
              .list(at(disk.name()))
              .forEach(each -> {
                String name = disk.name() + "@" + each.name();
                states.put(name, bed.readAll(name));
              });
        });
    return states;
  }
}
