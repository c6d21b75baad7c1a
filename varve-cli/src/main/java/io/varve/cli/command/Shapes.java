// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.engine.model.CloneOutcome;
import io.varve.engine.model.DeleteOutcome;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.ExcludedDisk;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.model.SpaceView;
import io.varve.engine.model.VmSnapshotOutcome;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.model.VmSnapshotView;
import io.varve.engine.model.VmView;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// What `--json` prints, documented in docs/cli.md. Written out by hand: the shapes are a promise
/// to scripts, and must not change because a record of the engine does. Sizes are bytes and end in
/// `Bytes` or are called `size`, times are ISO 8601 in UTC, what is not known is null.
final class Shapes {
  /// A JSON object under construction; keeps the order of its fields.
  static final class Shape extends LinkedHashMap<String, @Nullable Object> {
    private static final long serialVersionUID = 1L;

    Shape with(String field, @Nullable Object value) {
      put(field, value);
      return this;
    }
  }

  private Shapes() {}

  static Shape shape() {
    return new Shape();
  }

  static Shape list(String field, List<?> values) {
    return shape().with(field, values);
  }

  static List<String> ids(Collection<UUID> ids) {
    return ids.stream().map(UUID::toString).toList();
  }

  static Shape disk(DiskView disk) {
    return shape()
        .with("id", disk.id().toString())
        .with("pool", disk.pool())
        .with("name", disk.name())
        .with("poolKind", word(disk.poolKind()))
        .with("format", disk.format().id())
        .with("size", disk.size())
        .with("file", disk.file().toString())
        .with("depth", disk.depth())
        .with("snapshots", disk.snapshots())
        .with("parent", disk.parent())
        .with("changedSinceParent", disk.changedSince())
        .with("clonedFrom", disk.clonedFrom())
        .with("created", disk.created().toString())
        .with("space", space(disk.space()))
        .with("problem", disk.problem());
  }

  static Shape space(SpaceView space) {
    return shape()
        .with("dataBytes", space.dataBytes())
        .with("indexBytes", space.indexBytes())
        .with("fileBytes", space.fileBytes())
        .with("allocatedBytes", space.allocatedBytes());
  }

  static Shape snapshot(SnapshotView snapshot) {
    return shape()
        .with("id", snapshot.id().toString())
        .with("disk", snapshot.disk())
        .with("name", snapshot.name())
        .with("kind", word(snapshot.kind()))
        .with("internalId", snapshot.internalId())
        .with("automatic", snapshot.automatic())
        .with("created", snapshot.created().toString())
        .with("parent", snapshot.parent())
        .with("parentKnown", snapshot.parentKnown())
        .with("current", snapshot.current())
        .with("size", snapshot.size())
        .with("file", snapshot.file().toString())
        .with("clones", snapshot.clones())
        .with("children", snapshot.children())
        .with("space", space(snapshot.space()));
  }

  /// A snapshot that was just taken, with the file that its disk writes to from then on.
  static Shape taken(SnapshotView snapshot, Path file) {
    return snapshot(snapshot).with("diskFile", file.toString());
  }

  static Shape vm(VmView vm) {
    return shape()
        .with("name", vm.name())
        .with("address", vm.address())
        .with("status", word(vm.status()))
        .with("program", vm.program())
        .with(
            "disks",
            vm.disks().stream()
                .map(disk ->
                    shape()
                        .with("device", disk.device().isEmpty() ? null : disk.device())
                        .with("file", disk.file().toString())
                        .with("disk", disk.disk()))
                .toList())
        .with("snapshots", vm.snapshots().stream().map(Shapes::vmState).toList())
        .with("excluded", excluded(vm.excluded()))
        .with("problem", vm.problem())
        .with("cure", vm.cure());
  }

  static List<Shape> excluded(List<ExcludedDisk> disks) {
    return disks.stream()
        .map(disk ->
            shape()
                .with("device", disk.device().isEmpty() ? null : disk.device())
                .with("source", disk.source())
                .with("writable", disk.writable()))
        .toList();
  }

  static Shape vmState(VmSnapshotView state) {
    return shape()
        .with("name", state.name())
        .with("created", state.created().toString())
        .with("asked", state.asked() == null ? null : word(state.asked()))
        .with("reached", state.reached() == null ? null : word(state.reached()))
        .with("memoryBytes", state.memoryBytes())
        .with("files", state.files())
        .with("program", state.program())
        .with("problem", state.problem())
        .with("parent", state.parent())
        .with("current", state.current())
        .with("excludedDisks", state.excluded())
        .with("detachedDisks", state.detached());
  }

  /// @param files that the disks write to after it, in the order of their snapshots
  static Shape vmSnapshot(VmSnapshotOutcome taken, VmSnapshotSpec spec, List<Path> files) {
    List<Shape> snapshots = new ArrayList<>();
    for (int i = 0; i < files.size(); i++) {
      snapshots.add(taken(taken.disks().get(i), files.get(i)));
    }
    return shape()
        .with("vm", taken.vm())
        .with("name", taken.name())
        .with("asked", word(spec.asked()))
        .with("reached", word(taken.reached()))
        .with("pauseMicros", taken.pause().toNanos() / 1000)
        .with("snapshots", snapshots)
        .with("notInPool", taken.left())
        .with("excluded", excluded(taken.excluded()))
        .with("troubles", taken.troubles());
  }

  static Shape deletion(String what, DeleteOutcome outcome) {
    return shape()
        .with("deleted", what)
        .with("how", word(outcome.how()))
        .with("freedBytes", outcome.freedBytes())
        .with("movedBytes", outcome.movedBytes())
        .with("freedInFileBytes", outcome.freedInFileBytes())
        .with("punchedBytes", outcome.punchedBytes())
        .with("storeCanPunch", outcome.storeCanPunch())
        .with("collectedLayers", outcome.collected())
        .with("jobs", ids(outcome.jobs()))
        .with("notes", outcome.notes())
        .with("until", outcome.until() == null ? null : outcome.until().toString());
  }

  static Shape copy(CloneOutcome outcome) {
    return shape()
        .with("disk", disk(outcome.disk()))
        .with("snapshot", outcome.snapshot().isEmpty() ? null : outcome.snapshot())
        .with("snapshotTaken", outcome.snapshotTaken())
        .with("copiedBytes", outcome.copiedBytes())
        .with("sharedBytes", outcome.sharedBytes())
        .with("skippedBytes", outcome.skippedBytes());
  }

  /// The name of a constant as JSON and tables spell it: `STORAGE_SNAPSHOT` is `storage-snapshot`.
  static String word(Enum<?> constant) {
    return constant.name().toLowerCase(Locale.ROOT).replace('_', '-');
  }
}
