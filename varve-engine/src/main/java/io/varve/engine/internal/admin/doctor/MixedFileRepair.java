// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.doctor;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.admin.doctor.BackingMismatches.Mismatch;
import io.varve.engine.internal.disk.integrity.ChecksumEvidence;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.RefusedLayers;
import io.varve.engine.internal.store.pool.RefusedLayers.Dropped;
import io.varve.engine.internal.store.pool.SetAside;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.qcow2.format.VarveIdentity.Role;
import io.varve.image.storage.ImageUse;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;

/// Carries out the plan of [MixedFiles] on the files and on the scan, and keeps the markers of
/// [RefusedLayers]. The caller holds the pool's lock. After an interruption, the next rescan plans
/// the rest.
final class MixedFileRepair {
  private final Context context;
  private final PoolDirectory poolDir;
  private final PoolScan scan;
  private final MixedFiles plan;
  private final ScannedTree tree;
  private final ChecksumEvidence checksums;

  MixedFileRepair(Context context, PoolDirectory poolDir, PoolScan scan, MixedFiles plan) {
    this.context = context;
    this.poolDir = poolDir;
    this.scan = scan;
    this.plan = plan;
    this.tree = plan.tree();
    this.checksums = new ChecksumEvidence(context, poolDir);
  }

  void run() throws IOException {
    Set<UUID> rejected = MixedFiles.readers(plan.rejected());
    List<FoundLayer> moved = unneeded(rejected);
    Set<FoundLayer> frozen = new LinkedHashSet<>(plan.superseded());
    plan.accepted().stream()
        .map(Mismatch::backing)
        .filter(FoundLayer::isUnfrozen)
        .forEach(frozen::add);
    markRefused();
    requireClosed(moved, frozen);

    // An accepted backing file keeps its checksums, with which a scrub finds the gaps.
    Set<UUID> accepted = MixedFiles.backings(plan.accepted());
    checksums.forget(
        Fence.current(poolDir),
        scan.layers().values().stream()
            .filter(layer -> layer.isUnfrozen() && !accepted.contains(layer.id()))
            .filter(layer -> !rejected.contains(layer.id()))
            .map(FoundLayer::id)
            .toList());
    checksums.forgetFreed(
        Fence.current(poolDir),
        scan.layers().values().stream()
            .filter(layer -> layer.role() != Role.RETIRED)
            .map(FoundLayer::id)
            .toList());
    for (FoundLayer layer : plan.unused()) {
      setAside(layer, "it is an empty overlay, and its disk has another active layer", moved);
    }
    for (FoundLayer layer : moved) {
      setAside(layer, describe(layer) + " does not fit its backing files", moved);
    }
    for (UUID id : rejected) {
      FoundLayer layer = scan.layers().get(id);
      if (layer != null && layer.role() != Role.RETIRED) {
        retire(layer);
      }
    }
    for (FoundLayer layer : frozen) {
      keepAsSnapshot(layer, accepted.contains(layer.id()));
    }
    for (Mismatch each : plan.accepted()) {
      accept(each);
    }
  }

  /// The rejected layers and the retired ones above them, children first, without those that a
  /// remaining disk or snapshot is backed by.
  private List<FoundLayer> unneeded(Set<UUID> rejected) {
    Set<UUID> above = new HashSet<>();
    rejected.forEach(id -> above.addAll(tree.headers().branch(id)));
    Set<UUID> unneeded = new HashSet<>(above);
    for (UUID id : above) {
      if (!rejected.contains(id) && tree.require(id).role() != Role.RETIRED) {
        tree.headers().chain(id).forEach(needed -> unneeded.remove(needed.id()));
      }
    }
    return unneeded.stream()
        .sorted(Comparator.comparingInt(id -> -tree.headers().chain(id).size()))
        .map(tree::require)
        .toList();
  }

  private void requireClosed(List<FoundLayer> moved, Set<FoundLayer> frozen) throws IOException {
    List<FoundLayer> changed = new ArrayList<>(moved);
    changed.addAll(frozen);
    for (FoundLayer layer : changed) {
      ImageUse use = ImageUse.of(layer.file());
      if (use.written() || (use.read() && !frozen.contains(layer))) {
        throw new BusyException(
            ProblemCode.BUSY,
            "a program has %s of disk '%s' open".formatted(layer.file(), tree.diskName(layer)),
            "Shut its VM down, then repeat the command.");
      }
    }
  }

  private void markRefused() throws IOException {
    Fence fence = Fence.current(poolDir);
    for (UUID layer : plan.refused()) {
      RefusedLayers.refuse(fence, layer);
    }
    for (UUID layer : RefusedLayers.all(poolDir)) {
      if (plan.skipped().contains(layer)
          && !plan.refused().contains(layer)
          && tree.file(layer) != null
          && tree.dropped(layer) == null) {
        RefusedLayers.clear(fence, layer);
      }
    }
  }

  private String describe(FoundLayer layer) {
    return switch (layer.role()) {
      case ACTIVE -> "this active layer of disk '" + tree.diskName(layer) + "'";
      case RETIRED -> "this retired layer";
      case SNAPSHOT, DELETED -> "snapshot '" + tree.name(layer) + "'";
    };
  }

  private void setAside(FoundLayer layer, String problem, List<FoundLayer> moved)
      throws IOException {
    FoundLayer backing = tree.file(layer.parent());
    Long listed = tree.row(layer.id()) == null ? null : tree.listedFreeze(layer.parent());
    // A snapshot records the same time in the layer that it freezes and in the new overlay.
    long frozen =
        backing != null && moved.contains(backing) && !backing.isUnfrozen()
            ? backing.identity().frozenEpochMillis()
            : layer.identity().createdEpochMillis();
    RefusedLayers.drop(
        Fence.current(poolDir),
        layer.id(),
        new Dropped(layer.disk(), layer.parent(), Objects.requireNonNullElse(listed, frozen)));
    new SetAside(poolDir).take(layer.file());
    scan.layers().remove(layer.id());
    scan.found(
        layer.file(),
        problem,
        "It was moved to " + SetAside.FOLDER + "." + (layer.isUnfrozen() ? definitions() : ""));
  }

  private void retire(FoundLayer layer) throws IOException {
    relabel(layer, layer.identity().asRetired(layer.identity().frozenEpochMillis()));
    scan.found(
        layer.file(),
        describe(layer) + " does not fit its backing files",
        "The snapshot is no longer listed. Its file stays, because intact layers are backed by"
            + " it.");
  }

  private void keepAsSnapshot(FoundLayer layer, boolean backing) throws IOException {
    String name = FoundDisks.recoveredName(layer.id());
    relabel(layer, layer.identity().undeleted().asSnapshot(name, context.newId(), context.now()));
    scan.found(
        layer.file(),
        "it was %s active layer of disk '%s'"
            .formatted(backing ? "an earlier" : "another", tree.diskName(layer)),
        "It is kept as snapshot '" + name + "'." + definitions());
  }

  private void relabel(FoundLayer layer, VarveIdentity identity) throws IOException {
    LayerFiles.relabel(layer.file(), layer.id(), _ -> identity);
    scan.layers().put(layer.id(), layer.with(identity));
  }

  private void accept(Mismatch mismatch) throws IOException {
    if (!mismatch.blocks().isEmpty()) {
      checksums.recordDamage(mismatch.backing().id(), mismatch.blocks());
    }
    scan.found(
        mismatch.backing().file(),
        "it was accepted as a backing file, so the layers above it may read wrong data",
        "Check the guest's file systems. If the layer has checksums, this lists the wrong blocks:"
            + " varve scrub "
            + scan.pool()
            + ".");
  }

  private String definitions() {
    return " If a VM's definition names it: varve doctor " + scan.pool() + " --fix.";
  }

  /// Remembers the listed layers that the rescan is about to drop.
  void rememberDropped(LeftAlone left) throws IOException {
    for (LayerRow row : tree.rows()) {
      if (!left.holds(row.family()) && !scan.layers().containsKey(row.id())) {
        long frozen =
            Objects.requireNonNullElse(tree.listedFreeze(row.parent()), row.createdMillis());
        RefusedLayers.drop(
            Fence.current(poolDir), row.id(), new Dropped(row.disk(), row.parent(), frozen));
      }
    }
  }

  /// Releases the layers that the rescan has listed.
  void releaseListed() throws IOException {
    for (UUID layer : RefusedLayers.all(poolDir)) {
      if (scan.hasFile(layer)) {
        RefusedLayers.clear(Fence.current(poolDir), layer);
      }
    }
  }
}
