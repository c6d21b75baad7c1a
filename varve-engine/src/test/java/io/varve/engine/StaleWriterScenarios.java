// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.POOL;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.model.AdoptSpec;
import io.varve.engine.model.ApplySpec;
import io.varve.engine.model.DiffSpec;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.ExportSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.RescanSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotRemark;
import io.varve.engine.model.VmAdoptSpec;
import io.varve.engine.model.VmRevertSpec;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.view.Internals;
import io.varve.engine.view.VmIntakes;
import io.varve.engine.vm.FakeVm;
import io.varve.engine.vm.VmRollbacks;
import io.varve.image.LayerFormat;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Options;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.UUID;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/// The operations that [StaleWriterTest] suspends. Each method prepares a new pool, and returns the
/// operation.
final class StaleWriterScenarios {
  /// Small clusters keep the files small, and still have subclusters.
  static final int BLOCK = 16 << 10;

  static final DiskSpec DISK = DiskSpec.of(8 * BLOCK).withClusterSize(BLOCK);
  private static final Duration GRACE = Duration.ofDays(30);

  /// Prepares a pool and returns one call of the engine.
  interface Preparation {
    Consumer<Varve> prepare(StaleWriterScenarios pool) throws IOException;
  }

  record Scenario(String name, Preparation preparation) {
    @Override
    public String toString() {
      return name;
    }
  }

  private final TestBed bed;
  private final Varve varve;
  private final Path root;
  private @Nullable FakeVm vm;
  private SnapshotKindChoice kind = SnapshotKindChoice.AUTO;
  private boolean damaged;
  private String failingStep = "";

  StaleWriterScenarios(TestBed bed, Path root) {
    this.bed = bed;
    this.varve = bed.varve;
    this.root = root;
  }

  static List<Scenario> all() {
    List<Scenario> all = new ArrayList<>();
    snapshots(all);
    disks(all);
    jobs(all);
    vms(all);
    insideImages(all);
    recoveries(all);
    return all;
  }

  private static void add(List<Scenario> all, String name, Preparation preparation) {
    all.add(new Scenario(name, preparation));
  }

  private static void snapshots(List<Scenario> all) {
    add(all, "snapshot", p -> p.chain().then(v -> take(v, "a", "new")));
    add(all, "first snapshot", p -> p.disk("a").then(v -> take(v, "a", "new")));
    add(all, "revert", p -> p.chain().then(v -> v.snapshots().revertAndDiscard(at("a@s"))));
    add(all, "revert and keep", p -> p.chain().then(v -> v.snapshots().revert(at("a@s"), "kept")));
    add(all, "hold", p -> p.chain().then(v -> v.snapshots().hold(at("a@s"), "me", "")));
    add(all, "rename a snapshot", p -> p.chain().then(v -> v.snapshots().rename(at("a@s"), "t")));
    add(all, "retire a snapshot", p -> p.chain().then(v -> v.snapshots().delete(at("a@s"))));
    add(all, "delete a leaf", p -> p.leaf().then(v -> v.snapshots().delete(at("a@leaf"))));
    add(
        all,
        "undelete a snapshot",
        p -> {
          p.chain().varve.snapshots().delete(List.of(at("a@s")), GRACE);
          return v -> v.snapshots().undelete(at("a@s"), null);
        });
    add(all, "receive a disk", p -> apply("p/b", p.chain().stream(null, "a@s")));
    add(all, "receive a change", p -> p.chain().change("p/b"));
    add(all, "write", p -> p.chain().then(v -> v.data().zero(at("a"), 0, BLOCK)));
  }

  private static void disks(List<Scenario> all) {
    add(all, "create", _ -> v -> v.disks().create(POOL, "b", DISK));
    add(all, "resize", p -> p.chain().then(v -> v.disks().resize(at("a"), 32 * BLOCK, false)));
    add(all, "rename a disk", p -> p.chain().then(v -> v.disks().rename(at("a"), "b")));
    add(all, "delete a disk", p -> p.chain().then(v -> v.disks().delete(at("a"), true)));
    add(all, "delete for a time", p -> p.chain().then(v -> v.disks().delete(at("a"), true, GRACE)));
    add(
        all,
        "undelete a disk",
        p -> {
          p.chain().varve.disks().delete(at("a"), true, GRACE);
          return v -> v.disks().undelete(at("a"), null);
        });
    add(all, "clone", p -> p.chain().then(v -> v.clones().fast(at("a@s"), List.of("b", "c"))));
    add(all, "promote", p -> p.clones("b").then(v -> v.clones().promote(at("b"))));
    add(
        all,
        "import snapshots",
        p -> {
          take(p.external().varve, "e", "s");
          Path image = p.file("e");
          return v -> v.disks().importImage(POOL, "b", image, LayerFormat.QCOW2);
        });
    add(all, "move", StaleWriterScenarios::move);
    add(all, "adopt", p -> p.adopt(false));
    add(all, "adopt a copy", p -> p.adopt(true));
  }

  private static void jobs(List<Scenario> all) {
    add(all, "merge down", p -> p.merge(6, 1).job());
    add(all, "merge up", p -> p.merge(3, 1).overwrite().job());
    add(
        all,
        "flatten",
        p -> {
          p.clones("b").write("b", 1, 1, 3).varve.clones().flatten(at("b"));
          return p.job();
        });
    add(
        all,
        "reclaim",
        p -> {
          p.clones("b", "c").varve.disks().delete(at("a"), true);
          p.write("b", 0, 1, 3)
              .write("b", 2, 1, 3)
              .write("c", 0, 3, 4)
              .varve
              .pools()
              .compact(POOL, false);
          return p.job();
        });
    add(
        all,
        "cancel a flatten",
        p -> {
          UUID job = p.clones("b").varve.clones().flatten(at("b"));
          p.crash("commit", p.job());
          return v -> v.jobs().cancel(job.toString());
        });
  }

  private static void vms(List<Scenario> all) {
    add(all, "refresh a chain", StaleWriterScenarios::refresh);
    VmSnapshotSpec plain = VmSnapshotSpec.PLAIN;
    VmRevertSpec restart = new VmRevertSpec(null, true, true);
    add(
        all,
        "live snapshot",
        p -> p.vm().then(v -> v.vms().snapshot("vm", "new", new VmSnapshotSpec(false, true))));
    add(all, "clone a VM", StaleWriterScenarios::cloneVm);
    add(all, "adopt a VM", p -> p.adoptVm(false));
    add(all, "adopt a copy of a VM", p -> p.adoptVm(true));
    add(all, "take an image in", StaleWriterScenarios::takeIn);
    add(all, "release a VM", StaleWriterScenarios::releaseVm);
    add(
        all,
        "live revert",
        p -> p.snapshottedVm().then(v -> v.vms().revert("vm", "whole", restart)));
    add(all, "group snapshot", p -> p.group().then(v -> snapshotGroup(v, "new")));
    add(all, "group revert", StaleWriterScenarios::revertGroup);
    add(all, "revert with a definition", StaleWriterScenarios::revertDefinition);
    add(
        all,
        "snapshot of a stopped VM",
        p -> p.vm().off().then(v -> v.vms().snapshot("vm", "new", plain)));
    add(
        all,
        "revert of a stopped VM",
        p ->
            p.snapshottedVm().off().then(v -> v.vms().revert("vm", "whole", VmRevertSpec.DISCARD)));
    add(
        all,
        "restart after a live revert",
        p -> {
          p.snapshottedVm().varve.clones().fast(at("a@whole"), "c");
          p.crash("drop", v -> v.vms().revert("vm", "whole", restart));
          p.vm.stand();
          take(p.varve, "c", "s");
          return v -> v.disks().finish(at("a"));
        });
  }

  private static void insideImages(List<Scenario> all) {
    add(
        all,
        "compute snapshot",
        p ->
            p.twoHosts()
                .then(v -> v.snapshots().create(at("a"), "new", SnapshotKindChoice.COMPUTE)));
    add(
        all,
        "resize a disk that keeps its file",
        p -> p.twoHosts().then(v -> v.disks().resize(at("a"), 32 * BLOCK, false)));
    add(
        all,
        "compute revert",
        p -> p.twoHosts().then(v -> v.snapshots().revertAndDiscard(at("a@s"))));
    add(all, "compute delete", p -> p.twoHosts().then(v -> v.snapshots().delete(at("a@s"))));
    add(all, "unregister", p -> p.external().then(v -> v.disks().unregister(at("e"))));
    add(
        all,
        "register",
        p -> {
          Path image = p.external().file("e");
          p.varve.disks().unregister(at("e"));
          return v -> v.disks().register("san", "e", image);
        });
    add(all, "receive inside", p -> p.external().chain().change("san/b"));
    add(
        all,
        "live snapshot inside",
        p -> p.vmInside().then(v -> v.vms().snapshot("vm", "new", VmSnapshotSpec.PLAIN)));
    add(all, "live delete inside", p -> p.vmInside().then(v -> v.snapshots().delete(at("e@s"))));
    add(
        all,
        "live load inside",
        p -> p.vmInside().then(v -> v.vms().revert("vm", "s", VmRevertSpec.DISCARD)));
    add(
        all,
        "restart inside",
        p -> p.vmInside().then(v -> v.vms().revert("vm", "s", new VmRevertSpec(null, true, true))));
    add(
        all,
        "revert inside",
        p -> p.vmInside().off().then(v -> v.vms().revert("vm", "s", VmRevertSpec.DISCARD)));
  }

  /// Here the process that recovers is the one that loses its locks.
  private static void recoveries(List<Scenario> all) {
    Consumer<Varve> finish = v -> v.disks().finish(at("a"));
    // It deletes the clone, whereas the successor completes it.
    add(
        all,
        "roll back after a failure",
        p -> {
          p.chain().failingStep = "commit";
          return v -> v.clones().fast(at("a@s"), "b");
        });
    add(
        all,
        "roll back a snapshot",
        p -> p.chain().crash("freeze", v -> take(v, "a", "new")).then(finish));
    add(
        all,
        "complete a revert",
        p -> p.chain().crash("drop", v -> v.snapshots().revertAndDiscard(at("a@s"))).then(finish));
    add(all, "roll back a merge", p -> p.merge(6, 1).crash("rename", p.job()).then(finish));
    add(
        all,
        "rescan",
        p ->
            p.merge(6, 1)
                .crash("unlink", p.job())
                .then(v -> v.pools().rescan(POOL, RescanSpec.REFUSE)));
    add(
        all,
        "doctor",
        p -> {
          Path layer = p.chain().file("a");
          p.damaged = true;
          Files.move(layer, layer.resolveSibling("misnamed.qcow2"));
          Files.writeString(layer.resolveSibling("left.qcow2.new"), "");
          return v -> v.upkeep().doctor(POOL, new DoctorSpec(true, false));
        });
  }

  /// The kind of snapshot that the pool permits.
  SnapshotKindChoice kind() {
    return kind;
  }

  /// True if the pool needs `doctor --fix`.
  boolean isDamaged() {
    return damaged;
  }

  /// True for the step at which the operation is to fail.
  boolean failsAt(String step) {
    return failingStep.equals(step);
  }

  /// A VM cannot go on once its host has lost its image locks.
  void stopVm() throws IOException {
    if (vm != null) {
      vm.close();
    }
  }

  private Consumer<Varve> then(Consumer<Varve> operation) {
    return operation;
  }

  private static void take(Varve varve, String disk, String name) {
    varve.snapshots().create(at(disk), name, SnapshotKindChoice.AUTO);
  }

  private Path file(String disk) {
    return varve.disks().show(at(disk)).file();
  }

  private StaleWriterScenarios write(String disk, int block, int blocks, int value) {
    bed.write(disk, (long) block * BLOCK, value, blocks * BLOCK);
    return this;
  }

  private StaleWriterScenarios disk(String name) {
    varve.disks().create(POOL, name, DISK);
    return write(name, 0, 3, 1);
  }

  private StaleWriterScenarios chain() {
    take(disk("a").varve, "a", "s");
    return write("a", 1, 1, 2);
  }

  private StaleWriterScenarios leaf() {
    chain().varve.snapshots().revert(at("a@s"), "leaf");
    return this;
  }

  private StaleWriterScenarios clones(String... names) {
    chain().varve.clones().fast(at("a@s"), List.of(names));
    return this;
  }

  /// Queues the merge of a deleted snapshot with the active layer. The larger of the two stays.
  private StaleWriterScenarios merge(int blocksBelow, int blocksAbove) {
    take(disk("a").write("a", 0, blocksBelow, 1).varve, "a", "s");
    // Two separate ranges, so that the copy has a middle.
    write("a", 1, blocksAbove, 2).write("a", 7, 1, 2).varve.snapshots().delete(at("a@s"));
    return this;
  }

  private StaleWriterScenarios overwrite() {
    return write("a", 3, 5, 3);
  }

  private Consumer<Varve> job() {
    String id = varve.jobs().list(POOL, false).getFirst().id().toString();
    return v -> v.jobs().run(id);
  }

  private StaleWriterScenarios crash(String step, Consumer<Varve> operation) {
    assertThat(bed.diesBefore(step, operation)).as("reaches " + step).isTrue();
    return this;
  }

  private byte[] stream(@Nullable String from, String to) {
    ByteArrayOutputStream out = new ByteArrayOutputStream();
    varve.diffs().send(from == null ? null : at(from), at(to), DiffSpec.USUAL, out);
    return out.toByteArray();
  }

  private static Consumer<Varve> apply(String target, byte[] stream) {
    return v -> v.diffs().apply(at(target), new ByteArrayInputStream(stream), ApplySpec.USUAL);
  }

  private Consumer<Varve> change(String target) {
    apply(target, stream(null, "a@s")).accept(varve);
    take(varve, "a", "t");
    return apply(target, stream("a@s", "a@t"));
  }

  private Consumer<Varve> adopt(boolean copy) {
    Path image = root.resolve("outside.qcow2");
    disk("a").varve.disks().exportImage(at("a"), image, ExportSpec.of(LayerFormat.QCOW2));
    List<AdoptSpec.Top> tops = List.of(new AdoptSpec.Top("b", image));
    return v -> v.upkeep().adopt(new AdoptSpec(POOL, tops, List.of(), List.of(), copy, false));
  }

  /// Only a virtual pool without a quorum takes compute snapshots.
  private StaleWriterScenarios twoHosts() {
    varve.pools().addHost(POOL, "one");
    varve.pools().addHost(POOL, "two");
    kind = SnapshotKindChoice.COMPUTE;
    disk("a").varve.snapshots().create(at("a"), "s", SnapshotKindChoice.COMPUTE);
    return write("a", 1, 1, 2);
  }

  private StaleWriterScenarios external() throws IOException {
    varve.pools().create(PoolSpec.external("san", Files.createDirectory(root.resolve("san"))));
    varve.disks().create("san", "e", DISK);
    return write("e", 0, 3, 1);
  }

  private Consumer<Varve> move() {
    chain().varve.pools().create(PoolSpec.virtual("other", root.resolve("other")));
    return v -> v.relocations().moveDisk(at("a"), "other", false, false);
  }

  private Consumer<Varve> adoptVm(boolean copy) throws IOException {
    Path image = root.resolve("outside.qcow2");
    disk("a").varve.disks().exportImage(at("a"), image, ExportSpec.of(LayerFormat.QCOW2));
    vm = new FakeVm("adopted", image).persistent();
    vm.shutDown();
    VmAdoptSpec spec = new VmAdoptSpec(vm.address(), "b", POOL, List.of(), copy, false);
    return v -> v.relocations().adopt(spec);
  }

  /// The definition names a foreign image with an internal snapshot.
  private Consumer<Varve> takeIn() throws IOException {
    Path image = root.resolve("outside.qcow2");
    disk("a").varve.disks().exportImage(at("a"), image, ExportSpec.of(LayerFormat.QCOW2));
    try (Qcow2Layer layer =
        Qcow2Layer.open(
            FileStorage.open(image, FileAccess.READ_WRITE, LockMode.WRITER),
            Qcow2Options.readWrite())) {
      layer.snapshots().create("theirs", Instant.ofEpochSecond(1_900_000_000));
    }
    vm = new FakeVm("displaced", file("a")).persistent();
    off().varve.vms().add("vm", "defining:displaced");
    varve.vms().snapshot("vm", "s", VmSnapshotSpec.PLAIN);
    write("a", 1, 1, 2).vm.define("vda", image);
    return v -> Internals.of(v).intakes().takeIn("vm", VmIntakes.Mode.LOSSLESS);
  }

  /// Two VMs that are off.
  private StaleWriterScenarios group() throws IOException {
    for (String name : List.of("a", "b")) {
      vm = new FakeVm("member-" + name, disk(name).file(name)).persistent();
      off().varve.vms().add(name, vm.address());
    }
    return this;
  }

  private static void snapshotGroup(Varve engine, String name) {
    Internals.of(engine)
        .groups()
        .snapshot(List.of("a", "b"), name, VmSnapshotSpec.PLAIN, SnapshotRemark.NONE);
  }

  private Consumer<Varve> revertGroup() throws IOException {
    snapshotGroup(group().varve, "s");
    write("a", 1, 1, 2).write("b", 1, 1, 3);
    Map<String, String> targets = new TreeMap<>(Map.of("a", "s", "b", "s"));
    VmRollbacks.Spec spec = new VmRollbacks.Spec(null, false, false, false, false);
    return v -> Internals.of(v).groups().revert("s", targets, spec);
  }

  /// The released file is outside the pool, where no fence applies.
  private Consumer<Varve> releaseVm() throws IOException {
    Path directory = Files.createTempDirectory(root.getParent(), "released");
    vm().vm.persistent();
    off();
    return v -> v.relocations().release("vm", directory, false);
  }

  private Consumer<Varve> cloneVm() throws IOException {
    chain().start(file("a"));
    return v -> v.vms().clone("vm", "s", List.of("copy"), false);
  }

  private Consumer<Varve> refresh() throws IOException {
    vm().vm.persistent();
    varve.vms().snapshot("vm", "top", VmSnapshotSpec.PLAIN);
    varve.snapshots().delete(at("a@s"));
    varve.jobs().runAll(POOL);
    vm.countLayers();
    return v -> v.jobs().runAll(POOL);
  }

  private Consumer<Varve> revertDefinition() throws IOException {
    chain().start(file("a")).vm.persistent();
    varve.vms().snapshot("vm", "t", VmSnapshotSpec.PLAIN);
    VmRollbacks.Spec spec = new VmRollbacks.Spec(null, false, true, true, false);
    return v -> Internals.of(v).rollbacks().run("vm", "t", spec);
  }

  private StaleWriterScenarios vm() throws IOException {
    take(chain().disk("b").varve, "b", "s");
    return start(file("a"), file("b"));
  }

  private StaleWriterScenarios snapshottedVm() throws IOException {
    vm().varve.vms().snapshot("vm", "whole", VmSnapshotSpec.PLAIN);
    return this;
  }

  private StaleWriterScenarios vmInside() throws IOException {
    external().start(file("e")).varve.vms().snapshot("vm", "s", new VmSnapshotSpec(false, true));
    return this;
  }

  private StaleWriterScenarios start(Path... disks) throws IOException {
    vm = new FakeVm("stale", disks);
    varve.vms().add("vm", vm.address());
    return this;
  }

  private StaleWriterScenarios off() throws IOException {
    vm.shutDown();
    return this;
  }
}
