// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.at;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.model.Consistency;
import io.varve.engine.model.VmRevertSpec;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.model.VmSnapshotView;
import io.varve.engine.replica.ReplicaDisk;
import io.varve.engine.replica.ReplicaInventory;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.replica.ReplicaSnapshot;
import io.varve.engine.replica.ReplicaState;
import io.varve.engine.replica.SnapshotContent;
import io.varve.engine.view.Internals;
import io.varve.engine.vm.FakeVm;
import io.varve.engine.vm.VmFile;
import io.varve.testkit.Effort;
import io.varve.testkit.Seed;
import io.varve.testkit.SeededTest;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.random.RandomGenerator;
import org.junit.jupiter.api.io.TempDir;

/// Random snapshots, reverts and renames of a VM with two disks and firmware files, with
/// replication and broken connections in between. After each send, every snapshot of the VM is on
/// the replica with the state that it was taken with.
final class VmReplicationModelTest {
  private static final int STEPS = Effort.scale(30);
  private static final List<String> FILES = List.of("uefi-vars", "tpm-tpm2-00.permall");

  @TempDir Path root;
  private TestBed here;
  private ReplicaLink link;
  private FakeVm vm;
  private RandomGenerator random;
  private Path folder;
  private final List<String> log = new ArrayList<>();
  private final List<String> disks = new ArrayList<>();

  /// The snapshots of the VM.
  private final Map<String, Taken> model = new LinkedHashMap<>();

  /// @param content the first byte of each disk
  private record Taken(Consistency reached, List<Integer> content, Map<String, String> files) {}

  @SeededTest(1)
  void everySnapshotArrivesWithItsState(Seed seed) throws IOException {
    random = seed.random();
    folder = root.resolve(Long.toHexString(seed.value()));
    log.clear();
    model.clear();
    disks.clear();
    disks.addAll(List.of("a", "b"));
    try (TestBed source =
            new TestBed(folder.resolve("here"))
                .withPool()
                .withDisk("a", 4L * BLOCK)
                .withDisk("b", 4L * BLOCK);
        TestBed there = new TestBed(folder.resolve("there")).withPool();
        TestBed restored = new TestBed(folder.resolve("restored")).withPool();
        FakeVm guest =
            new FakeVm(
                "model-" + seed.value(),
                source.varve.disks().path(at("a")),
                source.varve.disks().path(at("b")))) {
      here = source;
      vm = guest;
      link = new ReplicaLink(here, there);
      for (String name : FILES) {
        vm.has(new VmFile(name, Files.writeString(folder.resolve(name), name)));
      }
      here.varve.vms().add("shop", vm.address());
      snapshot();
      for (int i = 0; i < STEPS; i++) {
        step();
      }
      send();
      new ReplicaLink(restored, there)
          .fetch(Map.of(disks.get(0), disks.get(0), disks.get(1), disks.get(1)));
      assertMatches(Internals.of(restored.varve).replicas().open(TestBed.POOL));
    } catch (VarveException | AssertionError e) {
      throw new AssertionError(String.join("\n", log), e);
    }
  }

  private void step() throws IOException {
    int choice = random.nextInt(10);
    String snapshot = List.copyOf(model.keySet()).get(random.nextInt(model.size()));
    log.add(choice + " " + snapshot);
    switch (choice) {
      case 0, 1, 2 -> snapshot();
      case 3, 4 -> {
        // A running VM is reverted only if its firmware files are unchanged.
        for (String name : FILES) {
          Files.writeString(folder.resolve(name), model.get(snapshot).files.get("file-" + name));
        }
        here.varve.vms().revert("shop", snapshot, new VmRevertSpec(null, true, true));
      }
      case 5 -> {
        int disk = random.nextInt(disks.size());
        here.varve.disks().rename(at(disks.get(disk)), "disk" + log.size());
        disks.set(disk, "disk" + log.size());
      }
      case 6, 7 -> {
        try {
          send(link.breakingAfter(random.nextLong(1L << random.nextInt(7, 19))));
        } catch (StoreException e) {
          log.add(e.reason());
        }
      }
      default -> send();
    }
  }

  private void snapshot() throws IOException {
    List<Integer> content = List.of(random.nextInt(1, 100), random.nextInt(1, 100));
    vm.write("vda", 0, content.get(0), BLOCK);
    vm.write("vdb", 0, content.get(1), BLOCK);
    Map<String, String> files = new TreeMap<>(Map.of("definition", "model-"));
    for (String name : FILES) {
      files.put("file-" + name, name + random.nextInt());
      Files.writeString(folder.resolve(name), files.get("file-" + name));
    }
    int kind = random.nextInt(3);
    VmSnapshotSpec spec = new VmSnapshotSpec(kind == 1, kind == 2);
    String name = "s" + log.size();
    here.varve.vms().snapshot("shop", name, spec);
    if (spec.memory()) {
      files.put("memory", "memory of");
    }
    model.put(name, new Taken(spec.asked(), content, files));
  }

  private ReplicaLink.Results send(ReplicaLink through) {
    List<String> addresses = here.varve.copies().disks("vm:shop");
    Copies.Run run = here.varve.copies().begin(addresses, Copies.Snapshotting.NEVER);
    run.includeMemory(true);
    return through.sendAll(run, addresses);
  }

  private void send() {
    assertThat(send(link).failed()).isEmpty();
    link.read(reader -> {
      assertThat(reader.list().disksOf("shop"))
          .extracting(ReplicaDisk::name)
          .containsExactlyInAnyOrderElementsOf(disks);
      assertMatches(reader);
      return true;
    });
  }

  private void assertMatches(ReplicaReader reader) {
    ReplicaInventory all = reader.list();
    ReplicaDisk first = all.disk(disks.getFirst()).orElseThrow();
    for (VmSnapshotView view : here.varve.vms().show("shop").snapshots()) {
      Taken taken = model.get(view.name());
      ReplicaSnapshot copy = first.snapshotNamed(view.name()).orElseThrow();
      assertThat(copy.id().equals(first.current())).isEqualTo(view.current());
      ReplicaState state = all.stateOf(copy.id()).orElseThrow();
      assertThat(state.reached()).isEqualTo(taken.reached);
      assertThat(state.taken()).isEqualTo(view.created());
      assertThat(state.disks()).extracting(ReplicaState.Member::disk).isEqualTo(disks);
      assertThat(state.disks())
          .extracting(ReplicaState.Member::device)
          .containsExactly("vda", "vdb");
      assertThat(state.disks().stream().map(member -> firstByte(reader, member)))
          .isEqualTo(taken.content);
      assertThat(state.files()).containsOnlyKeys(taken.files.keySet());
      taken.files.forEach((name, text) -> {
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        reader.copyFile(state.id(), name, out);
        assertThat(out.toString(UTF_8)).startsWith(text);
      });
    }
  }

  private static int firstByte(ReplicaReader reader, ReplicaState.Member member) {
    try (SnapshotContent content = reader.open(member.disk(), member.snapshot())) {
      ByteBuffer one = ByteBuffer.allocate(1);
      content.read(0, one);
      return one.get(0);
    }
  }
}
