// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.POOL;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.model.ApplySpec;
import io.varve.engine.model.DiffSpec;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotView;
import io.varve.image.GuestOffset;
import io.varve.image.ImageException;
import io.varve.image.LayerFormat;
import io.varve.image.WritableLayer.ZeroMode;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainOptions;
import io.varve.image.chain.OpenGate;
import io.varve.testkit.Effort;
import io.varve.testkit.MemoryFolder;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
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

/// A program dies in the midst of a verb, before each of its steps. Then the VMs of the disks start
/// by the paths that they had before the verb, and work: at once, or while others use the pool.
/// What they write is never lost, and no snapshot changes by it.
@Tag("slow")
final class VmAfterKillIT {
  private static final Duration DAY = Duration.ofDays(1);
  private static final int MOST_STEPS = 64;

  /// Else each verb is tried in one of the two ways.
  private static final boolean ALL = !System.getProperty("varve.iterations", "").isBlank();

  /// Where a VM writes, in blocks.
  private static final int FIRST = 0;

  private static final int LATER = 20;
  private static final int ZEROED = 3;

  @TempDir(factory = MemoryFolder.class)
  Path root;

  private final AtomicInteger runs = new AtomicInteger();

  /// @param deletes snapshots and disks that the verb may take away
  private record Scenario(
      String name, Consumer<TestBed> before, Consumer<Varve> verb, String... deletes) {}

  private static void take(Varve varve, String disk, String name) {
    varve.snapshots().create(at(disk), name, SnapshotKindChoice.AUTO);
  }

  private static Stream<Scenario> scenarios() {
    Consumer<TestBed> nothing = _ -> {};
    return Stream.of(
        new Scenario("snapshot", nothing, v -> take(v, "d", "new")),
        new Scenario("revert", nothing, v -> v.snapshots().revertAndDiscard(at("d@s1"))),
        new Scenario("revert and keep", nothing, v -> v.snapshots().revert(at("d@s1"), "kept")),
        new Scenario("delete the first", nothing, v -> merge(v, "d@s1"), "@s1"),
        new Scenario("delete the second", nothing, v -> merge(v, "d@s2"), "@s2"),
        new Scenario("delete the last", nothing, v -> merge(v, "d@s3"), "@s3"),
        new Scenario("delete some", nothing, v -> merge(v, "d@s2", "d@s3"), "@s2", "@s3"),
        new Scenario(
            "delete all", nothing, v -> merge(v, "d@s1", "d@s2", "d@s3"), "@s1", "@s2", "@s3"),
        new Scenario("delete all of a clone", nothing, v -> merge(v, "c@t"), "@t"),
        new Scenario(
            "delete the disk", nothing, v -> v.disks().delete(at("d"), true), "@s1", "@s2", "@s3"),
        new Scenario("delete the clone", nothing, v -> v.disks().delete(at("c"), true), "@t"),
        new Scenario(
            "withdraw", nothing, v -> v.disks().delete(at("d"), true, DAY), "@s1", "@s2", "@s3"),
        new Scenario(
            "delete and compact",
            bed -> bed.varve.snapshots().delete(at("d@s2")),
            v -> {
              v.pools().compact(POOL, false);
              v.jobs().runAll(null);
            },
            "@s2"),
        new Scenario("promote", nothing, v -> v.clones().promote(at("c"))),
        new Scenario(
            "flatten",
            nothing,
            v -> {
              v.clones().flatten(at("c"));
              v.jobs().runAll(null);
            }),
        new Scenario("clone", nothing, v -> v.clones().fast(at("d"), "new")),
        new Scenario("full clone", nothing, v -> v.clones().full(at("d@s1"), "new", null)),
        new Scenario(
            "undelete",
            bed -> bed.varve.snapshots().delete(List.of(at("d@s2")), DAY),
            v -> v.snapshots().undelete(at("d@s2"), null)),
        new Scenario(
            "receive",
            nothing,
            v -> {
              ByteArrayOutputStream out = new ByteArrayOutputStream();
              v.diffs().send(at("d@s2"), at("d@s3"), DiffSpec.USUAL, out);
              ByteArrayInputStream in = new ByteArrayInputStream(out.toByteArray());
              v.diffs().apply(at("c"), in, ApplySpec.USUAL.withKeepAs("kept"));
            }),
        new Scenario("resize", nothing, v -> v.disks().resize(at("d"), 4 * MIB, false)),
        new Scenario("rename", nothing, v -> v.disks().rename(at("d"), "new")),
        new Scenario("snapshot inside", nothing, v -> take(v, "x", "new")),
        new Scenario("revert inside", nothing, v -> v.snapshots().revertAndDiscard(at("x@i1"))),
        new Scenario(
            "revert inside and keep", nothing, v -> v.snapshots().revert(at("x@i1"), "kept")),
        new Scenario("delete inside", nothing, v -> v.snapshots().delete(at("x@i1")), "@i1"),
        new Scenario("resize outside", nothing, v -> v.disks().resize(at("x"), 4 * MIB, false)),
        new Scenario(
            "delete outside", nothing, v -> v.disks().delete(at("x"), true), "@i1", "@i2"));
  }

  private static void merge(Varve varve, String... snapshots) {
    varve.snapshots().delete(Arrays.stream(snapshots).map(TestBed::at).toList());
    varve.jobs().runAll(null);
  }

  @TestFactory
  Stream<DynamicTest> whatAVmWritesAfterAKillStays() {
    AtomicInteger count = new AtomicInteger();
    return Effort.sample(
        scenarios()
            .flatMap(each ->
                (ALL ? Stream.of(false, true) : Stream.of(count.incrementAndGet() % 2 == 0))
                    .map(stays ->
                        DynamicTest.dynamicTest(
                            each.name + (stays ? ", the VM stays" : ""),
                            () -> {
                              for (int step = 0; atStep(each, step, stays); step++) {
                                assertThat(step).isLessThan(MOST_STEPS);
                              }
                            }))));
  }

  /// False if the verb came to its end before.
  private boolean atStep(Scenario scenario, int cut, boolean stays) throws IOException {
    Path own = Files.createDirectories(root.resolve("run" + runs.incrementAndGet()));
    try (TestBed bed = new TestBed(own)) {
      fill(bed);
      scenario.before.accept(bed);
      Map<String, byte[]> expected = states(bed);
      Map<String, Path> files = new TreeMap<>();
      bed.varve.disks().list(null).forEach(disk -> files.put(disk.address(), disk.file()));
      if (!bed.diesAt(cut, scenario.verb)) {
        return false;
      }
      List<String> worked = new ArrayList<>();
      for (Map.Entry<String, Path> disk : files.entrySet()) {
        byte[] holds = expected.get(disk.getKey());
        try (Chain vm = start(bed, disk.getKey(), disk.getValue())) {
          if (vm != null) {
            worked.add(disk.getKey());
            if (disk.getKey().startsWith("san/")) {
              // The verb changes this very file.
              vm.read(GuestOffset.of(0), ByteBuffer.wrap(holds));
            }
            work(vm, FIRST, holds);
            if (stays) {
              use(bed);
              work(vm, LATER, holds);
            }
          }
        }
      }
      use(bed);
      judge(bed, scenario, worked, expected, "cut at step " + cut);
      return true;
    }
  }

  /// The larger layers lie beneath the smaller ones, and the other way round. Disk x is an image on
  /// external storage.
  private static void fill(TestBed bed) throws IOException {
    Path place = Files.createDirectories(bed.folder.resolveSibling("san"));
    bed.varve.pools().create(PoolSpec.external("san", place));
    bed.varve.disks().create("san", "x", DiskSpec.of(2 * MIB));
    for (int i = 1; i < 3; i++) {
      bed.write("x", (long) i * BLOCK, i, 4 * BLOCK);
      take(bed.varve, "x", "i" + i);
    }
    bed.write("x", 0, 3, 3 * BLOCK);
    bed.withPool().withDisk("d", 2 * MIB);
    bed.write("d", 0, 1, 4 * BLOCK);
    take(bed.varve, "d", "s1");
    bed.write("d", BLOCK, 2, 10 * BLOCK);
    take(bed.varve, "d", "s2");
    bed.write("d", 2 * BLOCK, 3, 2 * BLOCK);
    take(bed.varve, "d", "s3");
    bed.write("d", 5 * BLOCK, 4, BLOCK);
    bed.varve.clones().fast(at("d@s2"), "c");
    bed.write("c", 6 * BLOCK, 5, 4 * BLOCK);
    take(bed.varve, "c", "t");
    bed.write("c", 7 * BLOCK, 6, BLOCK);
  }

  /// True if a disk has the file, or a verb was cut short that is about to give it another.
  private static boolean isWhere(TestBed bed, String name, Path file) {
    return Files.exists(file)
        && bed.varve.disks().list(null).stream()
            .anyMatch(disk ->
                file.equals(disk.file())
                    || (disk.address().equals(name) && disk.problem() != null));
  }

  /// Null if the disk has another file by now, or cannot be opened any more.
  private static @Nullable Chain start(TestBed bed, String disk, Path file) throws IOException {
    if (!isWhere(bed, disk, file)) {
      return null;
    }
    OpenGate gate = OpenGate.confinedTo(List.of(file.getParent()));
    try {
      return Chain.open(file, LayerFormat.QCOW2, ChainOptions.readWrite(gate));
    } catch (ImageException | NoSuchFileException _) {
      return null;
    }
  }

  private static void work(Chain vm, int block, byte[] expected) throws IOException {
    byte[] data = new byte[BLOCK];
    Arrays.fill(data, (byte) (100 + block));
    vm.write(GuestOffset.of((long) block * BLOCK), ByteBuffer.wrap(data));
    System.arraycopy(data, 0, expected, block * BLOCK, BLOCK);
    int zeroed = (block + ZEROED) * BLOCK;
    vm.zero(GuestOffset.of(zeroed), BLOCK, ZeroMode.UNMAP);
    Arrays.fill(expected, zeroed, zeroed + BLOCK, (byte) 0);
    vm.flush();
  }

  /// Whatever a user may try; a refusal is as good.
  private static void use(TestBed bed) {
    for (Consumer<Varve> each :
        List.<Consumer<Varve>>of(
            v -> v.disks().list(null).forEach(disk -> v.disks().path(at(disk.address()))),
            v -> v.pools().collect(POOL, false),
            v -> v.jobs().runAll(null),
            v -> v.upkeep().doctor(POOL, new DoctorSpec(true, false)))) {
      try {
        each.accept(bed.varve);
      } catch (VarveException _) {
        // It names a reason and a cure.
      }
    }
  }

  private static void judge(
      TestBed bed,
      Scenario scenario,
      List<String> worked,
      Map<String, byte[]> expected,
      String when) {
    Map<String, byte[]> found = states(bed);
    expected.forEach((name, holds) -> {
      int at = name.indexOf('@');
      if (at < 0 && !worked.contains(name)) {
        // The verb may have had its end.
        return;
      }
      byte[] now = found.get(name);
      if (now == null) {
        // It may have got another name, or another disk.
        String last = at < 0 ? "new" : name.substring(at);
        now =
            found.entrySet().stream()
                .filter(each -> each.getKey().endsWith(last))
                .map(Map.Entry::getValue)
                .findFirst()
                .orElse(null);
      }
      boolean mayBeGone = at >= 0 && List.of(scenario.deletes).contains(name.substring(at));
      assertThat(now != null || mayBeGone).as("%s is there, %s", name, when).isTrue();
      if (now != null) {
        assertThat(Arrays.mismatch(Arrays.copyOf(now, holds.length), holds))
            .as("first difference in %s, %s, VMs of %s", name, when, worked)
            .isEqualTo(-1);
      }
    });
  }

  private static Map<String, byte[]> states(TestBed bed) {
    Map<String, byte[]> states = new TreeMap<>();
    for (DiskView disk : bed.varve.disks().list(null)) {
      states.put(disk.address(), bed.readAll(disk.address()));
      for (SnapshotView each : bed.varve.snapshots().list(at(disk.address()))) {
        String name = disk.address() + "@" + each.name();
        states.put(name, bed.readAll(name));
      }
    }
    return states;
  }
}
