// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.model.CopyView;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotRemark;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.replica.ReplicaDisk;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.replica.ReplicaSnapshot;
import io.varve.engine.view.Internals;
import io.varve.testkit.Effort;
import io.varve.testkit.Seed;
import io.varve.testkit.SeededTest;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.random.RandomGenerator;
import java.util.stream.Collectors;
import org.junit.jupiter.api.io.TempDir;

/// Random changes to the disks of a pool, with replication and broken connections in between. After
/// each send the replica has its source's whole tree, no replicated snapshot is ever lost or
/// changed, and a restore returns what the replica has.
final class ReplicationModelTest {
  private static final int STEPS = Effort.scale(90);
  private static final int SECTOR = 512;
  private static final int SIZE = 512 * TestBed.KIB;
  private static final List<String> NAMES = List.of("a", "b", "c");

  @TempDir Path root;
  private TestBed here;
  private TestBed there;
  private RandomGenerator random;
  private final List<String> log = new ArrayList<>();

  /// The content of each snapshot on the receiver, by its id there.
  private final Map<UUID, ByteBuffer> replicated = new HashMap<>();

  /// The source's ids of the snapshots that the receiver has deleted.
  private final Set<UUID> pruned = new HashSet<>();

  @SeededTest
  void aReplicaEqualsItsSourceAfterEachSend(Seed seed) {
    random = seed.random();
    Path folder = root.resolve(Long.toHexString(seed.value()));
    try (TestBed source = new TestBed(folder.resolve("here")).withPool().withDisk("a", SIZE);
        TestBed receiver = new TestBed(folder.resolve("there")).withPool()) {
      replicated.clear();
      pruned.clear();
      log.clear();
      here = source;
      there = receiver;
      for (int i = 0; i < STEPS; i++) {
        step(any(disks(here)));
      }
      disks(here).forEach(this::send);
      there.runJobs();
      restoreAll(folder.resolve("restored"));
      assertThat(snapshotsThere()).isEqualTo(replicated);
      assertThat(there.varve.upkeep().doctor(TestBed.POOL, DoctorSpec.LOOK).ailments()).isEmpty();
    } catch (VarveException | AssertionError e) {
      throw new AssertionError(String.join("\n", log), e);
    }
  }

  private void step(String disk) {
    long size = here.varve.disks().show(at(disk)).size();
    long start = random.nextLong(size / SECTOR) * SECTOR;
    int length = (int) Math.min(size - start, random.nextInt(1, 400) * (long) SECTOR);
    List<SnapshotView> snapshots = here.varve.snapshots().list(at(disk));
    DiskAddress snapshot = snapshots.isEmpty() ? null : at(disk + "@" + any(snapshots).name());
    List<String> free = NAMES.stream().filter(name -> !disks(here).contains(name)).toList();
    int choice = random.nextInt(25);
    log.add("%d: %s %s".formatted(choice, disk, snapshot));
    switch (choice) {
      case 0, 1, 2, 3 -> here.write(disk, start, random.nextInt(256), length);
      case 4 -> here.varve.data().discard(at(disk), start, length);
      case 5, 6, 7 -> snapshot(disk, snapshots);
      case 8 -> here.varve.disks().resize(at(disk), random.nextLong(1, 9) * SIZE / 8, true);
      case 9 -> here.runJobs();
      case 10, 11 -> {
        if (snapshot != null) {
          here.varve.snapshots().revertAndDiscard(snapshot);
        }
      }
      case 12 -> {
        if (snapshot != null) {
          here.varve.snapshots().release(snapshot);
          here.varve.snapshots().delete(List.of(snapshot), Duration.ofHours(random.nextInt(2)));
        }
      }
      case 13 -> {
        if (!free.isEmpty()) {
          here.varve.disks().rename(at(disk), any(free));
        }
      }
      case 14 -> {
        if (!free.isEmpty() && snapshot != null) {
          here.varve.clones().fast(snapshot, any(free));
        }
      }
      case 15 -> recreate(disk);
      case 16 -> pruneReplica(disk);
      case 17 -> {
        if (snapshot != null) {
          here.varve.schedules().describe(snapshot, random.nextBoolean() ? "" : "größe " + length);
        }
      }
      case 18 -> {
        if (snapshot != null) {
          here.varve.snapshots().rename(snapshot, "renamed" + log.size());
        }
      }
      case 19, 20, 21 -> sendAndBreak(disk);
      default -> send(disk);
    }
  }

  /// Few names, so that they collide on the receiver.
  private void snapshot(String disk, List<SnapshotView> existing) {
    String name = "s" + random.nextInt(8);
    if (existing.stream().noneMatch(view -> view.name().equals(name))) {
      here.varve.snapshots().create(at(disk), name, SnapshotKindChoice.AUTO);
    }
  }

  private void recreate(String disk) {
    here.varve.copies().forget(at(disk), ReplicaLink.TO);
    here.varve.disks().delete(at(disk), true);
    if (disks(here).isEmpty() || random.nextBoolean()) {
      here.withDisk(disk, SIZE);
    } else {
      here.varve.clones().fast(at(any(disks(here))), disk);
    }
  }

  /// Deletes a snapshot on the receiver, as its retention would.
  private void pruneReplica(String disk) {
    if (!disks(there).contains(disk)) {
      return;
    }
    List<SnapshotView> unneeded =
        there.varve.snapshots().list(at(disk)).stream()
            .filter(view -> !view.current() && view.clones().isEmpty())
            .toList();
    if (!unneeded.isEmpty()) {
      SnapshotView view = any(unneeded);
      pruned.add(replica(disk).snapshot(view.id()).orElseThrow().origin());
      there.varve.snapshots().delete(at(disk + "@" + view.name()));
      there.runJobs();
      replicated.remove(view.id());
    }
  }

  private ReplicaDisk replica(String disk) {
    return Internals.of(there.varve).replicas().open(TestBed.POOL).list().disk(disk).orElseThrow();
  }

  private void sendAndBreak(String disk) {
    long bytes = random.nextLong(1L << random.nextInt(5, 20));
    log.add("breaks after " + bytes);
    try {
      new ReplicaLink(here, there).breakingAfter(bytes).send(disk);
    } catch (VarveException e) {
      assertThat(e.reason()).containsAnyOf("connection broke", "closed the connection");
    }
    remember();
  }

  private void send(String disk) {
    byte[] expected = here.readAll(disk);
    log.add(new ReplicaLink(here, there).send(disk).toString());
    assertThat(Arrays.mismatch(there.readAll(disk), expected)).as(disk).isEqualTo(-1);
    assertThat(here.varve.copies().list())
        .filteredOn(copy -> copy.disk().equals("p/" + disk))
        .extracting(CopyView::behind)
        .containsExactly(0);
    assertSameTree(disk);
    remember();
  }

  private void remember() {
    for (String disk : disks(there)) {
      for (SnapshotView view : there.varve.snapshots().list(at(disk))) {
        replicated.computeIfAbsent(view.id(), _ -> content(view));
      }
    }
  }

  private void assertSameTree(String disk) {
    ReplicaDisk replica = replica(disk);
    Map<UUID, ReplicaSnapshot> byOrigin = new HashMap<>();
    replica.snapshots().forEach(each -> byOrigin.put(each.origin(), each));
    List<SnapshotView> views = here.varve.snapshots().list(at(disk));
    Map<UUID, SnapshotRemark> remarks = here.varve.schedules().remarks(at(disk));
    for (SnapshotView view : views) {
      ReplicaSnapshot copy = byOrigin.get(view.id());
      if (copy == null) {
        assertThat(pruned.contains(view.id()) || view.name().startsWith("copy-"))
            .as("%s@%s is replicated", disk, view.name())
            .isTrue();
        continue;
      }
      assertThat(
              Arrays.mismatch(
                  there.readAll(disk + "@" + copy.name()), here.readAll(disk + "@" + view.name())))
          .as(view.name())
          .isEqualTo(-1);
      assertThat(copy.created()).isEqualTo(view.created());
      assertThat(copy.description())
          .isEqualTo(remarks.getOrDefault(view.id(), SnapshotRemark.NONE).text());
      assertThat(replica.snapshotNamed(view.name()))
          .as("its name, unless that is taken")
          .isPresent();
      if (view.current()) {
        assertThat(replica.current()).isEqualTo(copy.id());
      }
      // The replica keeps the snapshots that the source has deleted in between.
      List<UUID> ancestors = new ArrayList<>();
      for (ReplicaSnapshot at = copy; at != null; at = replica.snapshot(at.parent()).orElse(null)) {
        ancestors.add(at.origin());
      }
      views.stream()
          .filter(each -> each.name().equals(view.parent()))
          .filter(each -> byOrigin.containsKey(each.id()) && !pruned.contains(each.id()))
          .forEach(parent -> assertThat(ancestors).as(view.name()).contains(parent.id()));
    }
  }

  private void restoreAll(Path folder) {
    try (TestBed restored = new TestBed(folder).withPool()) {
      ReplicaLink link = new ReplicaLink(restored, there);
      List<ReplicaDisk> replicas = link.read(ReplicaReader::list).disks();
      Map<String, String> names =
          replicas.stream().collect(Collectors.toMap(ReplicaDisk::name, ReplicaDisk::name));
      try {
        link.breakingAfter(random.nextLong(100, 2L * SIZE)).fetch(names);
      } catch (StoreException e) {
        assertThat(e.reason()).contains("broke");
      }
      Map<UUID, DiskAddress> copies = link.fetch(names);
      for (ReplicaDisk replica : replicas) {
        assertThat(
                Arrays.mismatch(
                    restored.readAll(replica.name()),
                    there.readAll(
                        replica.name()
                            + "@"
                            + replica.snapshot(replica.current()).orElseThrow().name())))
            .isEqualTo(-1);
        for (ReplicaSnapshot each : replica.snapshots()) {
          DiskAddress copy = copies.get(each.id());
          assertThat(copy).isEqualTo(at("p/" + replica.name() + "@" + each.name()));
          assertThat(ByteBuffer.wrap(restored.readAll(copy.toString())))
              .isEqualTo(replicated.get(each.id()));
          assertThat(restored.varve.snapshots().show(copy).created()).isEqualTo(each.created());
        }
      }
    }
  }

  private Map<UUID, ByteBuffer> snapshotsThere() {
    return disks(there).stream()
        .flatMap(disk -> there.varve.snapshots().list(at(disk)).stream())
        .collect(Collectors.toMap(SnapshotView::id, this::content));
  }

  private ByteBuffer content(SnapshotView view) {
    return ByteBuffer.wrap(there.readAll(view.disk() + "@" + view.name()));
  }

  private static List<String> disks(TestBed bed) {
    return bed.varve.disks().list(null).stream().map(DiskView::name).toList();
  }

  private <T> T any(List<T> all) {
    return all.get(random.nextInt(all.size()));
  }
}
