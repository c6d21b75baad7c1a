// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import io.varve.engine.DiskAddress;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.Snapshots;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.protection.replication.TreeFetch;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.lifecycle.MirrorRow;
import io.varve.engine.internal.store.lifecycle.RestoreRow;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.internal.vm.mirror.MirrorRelease;
import io.varve.engine.internal.vm.mirror.OriginalLayout.Entry;
import io.varve.engine.internal.vm.mirror.OriginalWriter;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.replica.SnapshotContent;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.SequencedMap;
import java.util.UUID;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Restores the original images through the VM's mirrors. The snapshot is first copied into them,
/// and the present state becomes a held snapshot there. An unknown VM gets new mirrors.
final class MirroredImages extends OriginalImages {

  private static final String KEPT_HOLDER = "restore";

  MirroredImages(Attempt attempt, OriginalVm vm) throws IOException {
    super(attempt, vm);
  }

  @Override
  public RestoreRow.@Nullable Target firstStage() {
    // Without a row, the next attempt would take a new mirror for another VM's disk.
    if (vm.isRegistered() && disks.existing().size() < point.disks().size()) {
      return RestoreRow.Target.ORIGINAL_IMAGES;
    }
    // An abort deletes new disks, which must not be the source.
    return vm.isRegistered() || vm.isOwnSource() ? null : RestoreRow.Target.NEW_DISKS;
  }

  @Override
  public TreeFetch tree(ReplicaReader source) {
    return dependencies.tree(source, attempt.overlays().poolDir()).into(disks.targets());
  }

  @Override
  public Map<UUID, DiskAddress> fetch(RestoreFetch fetch, ReplicaReader source) throws IOException {
    if (!vm.isOwnSource()) {
      disks.verifyBases(fetch.tree(), source);
      return fetch.selected();
    }
    Map<UUID, DiskAddress> own = fetch.tree().copies();
    selected(own).forEach(fetch.tree()::verify);
    return own;
  }

  private List<DiskAddress> selected(Map<UUID, DiskAddress> copies) {
    List<DiskAddress> selected =
        point.disks().stream()
            .map(disk -> copies.get(disk.snapshot()))
            .filter(Objects::nonNull)
            .toList();
    if (selected.size() < point.disks().size()) {
      throw new NotFoundException(
          ProblemCode.SNAPSHOT_NOT_FOUND,
          "@" + point.name() + " was deleted during the restore",
          "Name another snapshot.");
    }
    return selected;
  }

  @Override
  public Path revert(DiskAddress snapshot) throws IOException {
    return disks.revert(snapshot, null, vm.mirror(snapshot).isPresent());
  }

  @Override
  public void write(Steps steps) throws IOException {
    List<DiskAddress> copies = List.of();
    if (!vm.isRegistered()) {
      copies = selected(steps.fetch());
      steps.advance(RestoreRow.Target.ORIGINAL_IMAGES);
      markAsMirrors(copies);
      context.step("restore", "register");
      register(vm.address());
    }
    RegisteredVm entry = dependencies.connector().catalog().require(spec.name());
    try (PoolLocks.Held _ = MirrorRelease.lock(context, dependencies.connector(), entry);
        OriginalWriter writer =
            new OriginalWriter(dependencies.services().mirrors().mirrors(), entry)) {
      if (vm.isRegistered()) {
        if (!vm.isOwnSource()) {
          disks.salvage(attempt.reader());
          disks.withoutSnapshots().forEach(disk -> disks.snapshot(disk, "incomplete"));
        }
        writer.discardPartial();
        copies = selected(steps.fetch());
        markAsMirrors(copies);
      }
      requireUnchanged();
      boolean kept = save((images, state) -> save(writer, images, state));
      context.step("restore", "guard");
      steps.advance(RestoreRow.Target.ORIGINAL_IMAGES);
      copies.forEach(
          copy -> hold(copy, SOURCE_HOLDER, "it is being written to the original image"));
      if (!onlyMirrors) {
        forbidStart(Objects.requireNonNull(entry.vmId()));
        prepareDomain(kept);
      }
      TreeFetch tree = tree(attempt.reader());
      for (int i = 0; i < copies.size(); i++) {
        try (SnapshotContent content = tree.open(copies.get(i))) {
          writer.write(layout.entries().get(i), actions.get(i), copies.get(i), content, null);
        }
      }
      if (!onlyMirrors) {
        restoreDomain(steps, kept);
      }
      context.step("restore", "mirrors");
      steps.revertAll();
      writer.record(mirrorsByDevice(), vm.describe().uuid());
    }
  }

  /// A new mirror gets its source only once the image is the VM's.
  private void markAsMirrors(List<DiskAddress> copies) throws IOException {
    for (int i = 0; i < copies.size(); i++) {
      if (vm.mirror(copies.get(i)).isEmpty()) {
        revert(copies.get(i));
        DiskRow disk = new Resolver(context).disk(copies.get(i).diskOnly()).disk();
        MirrorRow row =
            MirrorRow.empty(
                    disk.id(), vm.describe().uuid(), layout.entries().get(i).disk().device())
                .withPull(disk.activeLayer(), null);
        context.write(tx -> MirrorRow.ROWS.in(tx, disk.pool()).put(row));
      }
    }
  }

  private void save(
      OriginalWriter writer, SequencedMap<Entry, DiskAddress> images, OriginalWriter.State state)
      throws IOException {
    String name = disks.freeName(keptName(), vm.mirrors());
    writer.save(images, name, state);
    context.step("restore", "saved");
    images
        .values()
        .forEach(mirror ->
            hold(
                mirror.at(name), KEPT_HOLDER, "the state before a restore to the original images"));
    attempt.warn(
        "the former state of %s is kept as %s@%s, which is held until you run 'varve snapshot release' for %s"
            .formatted(
                devices(images.keySet()),
                spec.name(),
                name,
                images.values().stream()
                    .map(each -> each.at(name).toString())
                    .collect(Collectors.joining(", "))));
  }

  private void hold(DiskAddress snapshot, String holder, String reason) {
    Snapshots snapshots = dependencies.services().snapshots();
    if (snapshots.holds(snapshot.diskOnly()).stream()
        .noneMatch(each -> each.snapshot().equals(snapshot.toString()))) {
      snapshots.hold(snapshot, holder, reason);
    }
  }
}
