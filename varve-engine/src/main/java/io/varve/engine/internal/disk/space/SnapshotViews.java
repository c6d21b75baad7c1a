// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.space;

import io.varve.engine.DiskAddress;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.history.Descent;
import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.internal.store.pool.ConcurrentReadRetry;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.ComputeSnapshots;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.internal.store.tree.FileFacts;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.model.SpaceView;
import io.varve.image.qcow2.InternalSnapshot;
import io.varve.image.qcow2.LayerUsage;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Space;
import io.varve.image.threads.Together;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.function.Supplier;
import java.util.stream.Stream;

/// Builds snapshot views, including those of snapshots whose files are unreadable.
public record SnapshotViews(Context context, LayerSpaces spaces) {
  /// The data of a new snapshot with a larger index is estimated instead of counted.
  private static final long MAX_COUNTED_INDEX = 4L << 20;

  /// All snapshots of a disk, oldest first. If its image is unreadable, the compute snapshots are
  /// left out with a warning.
  public List<SnapshotView> list(ResolvedDisk found) throws IOException {
    return list(found, false);
  }

  /// Like [#list(ResolvedDisk)], but fails if the image is unreadable.
  public List<SnapshotView> listComplete(ResolvedDisk found) throws IOException {
    return list(found, true);
  }

  private List<SnapshotView> list(ResolvedDisk found, boolean complete) throws IOException {
    DiskRow disk = found.disk();
    Family family = context.read(tx -> Family.nearSnapshots(tx, disk));
    List<SnapshotView> views = new ArrayList<>();
    for (SnapshotRow row : family.storageNames(disk.id())) {
      views.add(storage(found, family, row, false));
    }
    LayerRow active = family.layer(disk.activeLayer());
    if (active != null) {
      Path file = found.poolDir().file(active);
      views.addAll(
          Descent.sort(
              complete ? compute(found, family, file) : computeOrWarn(found, family, file),
              SnapshotView::name,
              view -> Stream.ofNullable(view.parent()).toList(),
              SnapshotView::created));
    }
    return views;
  }

  /// One snapshot, without opening the files of the others.
  public SnapshotView show(ResolvedDisk found, DiskAddress address) throws IOException {
    return loader(found, address, false).get();
  }

  /// Like [#show], in a time that does not depend on the size of a storage snapshot.
  public SnapshotView created(ResolvedDisk found, DiskAddress address) throws IOException {
    return loader(found, address, true).get();
  }

  /// Each disk's new snapshot with this name. Storage snapshots are read in parallel.
  public List<SnapshotView> created(List<ResolvedDisk> disks, String name) throws IOException {
    List<Supplier<SnapshotView>> loaders = new ArrayList<>();
    for (ResolvedDisk disk : disks) {
      loaders.add(loader(disk, DiskAddress.parse(disk.address()).at(name), true));
    }
    return Together.map(loaders, Supplier::get);
  }

  /// Reads the metadata now. The returned supplier reads at most a storage snapshot's file.
  private Supplier<SnapshotView> loader(ResolvedDisk found, DiskAddress address, boolean created)
      throws IOException {
    String name = Resolver.snapshotName(address);
    DiskRow disk = found.disk();
    SnapshotRow row =
        context.rows().find(disk.pool(), tx -> tx.snapshot(disk.id(), name)).orElse(null);
    if (row != null && row.kind() == SnapshotKind.STORAGE) {
      Family near = context.read(tx -> Family.near(tx, disk, row.layer()));
      return () -> storage(found, near, row, created);
    }
    Family family = context.read(tx -> Family.read(tx, disk.family()));
    LayerRow active = family.layer(disk.activeLayer());
    List<SnapshotView> inside =
        active == null ? List.of() : computeOrWarn(found, family, found.poolDir().file(active));
    SnapshotView view =
        inside.stream()
            .filter(s -> s.name().equals(name))
            .findFirst()
            .or(() ->
                inside.stream()
                    .filter(s -> ComputeSnapshots.isMark(name, s.internalId()))
                    .findFirst())
            .orElseThrow(() -> Resolver.noSnapshot(address));
    return () -> view;
  }

  private SnapshotView storage(
      ResolvedDisk found, Family family, SnapshotRow row, boolean created) {
    DiskRow disk = found.disk();
    LayerRow layer = family.layer(row.layer());
    LayerRow active = family.layer(disk.activeLayer());
    SnapshotRow current = active == null ? null : family.namedBeneath(active.parent());
    Path file = found.poolDir().file(PoolDirectory.fileName(row.layer()));
    long size = disk.size();
    SpaceView space = SpaceView.NONE;
    try {
      Sizes usage = created ? boundedSizes(file) : sizes(file);
      size = usage.size();
      space = usage.space();
    } catch (IOException e) {
      context.warn("snapshot %s@%s cannot be read".formatted(found.address(), row.name()), e);
      size = -1;
    }
    List<String> clones =
        layer == null
            ? List.of()
            : family.clonesOf(layer).stream()
                .map(clone -> found.poolDir().row().name() + "/" + clone.name())
                .toList();
    return new SnapshotView(
        row.id(),
        found.address(),
        row.name(),
        SnapshotKind.STORAGE,
        null,
        row.automatic(),
        context.read(tx -> RemarkRow.dateOf(tx, disk.pool(), row)),
        layer == null ? null : family.nameSeenFrom(disk.id(), family.namedBeneath(layer.parent())),
        true,
        current != null && current.id().equals(row.id()) && disk.computeParent() == null,
        size,
        file,
        clones,
        family.children(row.layer()).size(),
        space);
  }

  private record Sizes(long size, SpaceView space) {}

  private Sizes sizes(Path file) throws IOException {
    LayerSpaces.LayerSpace usage = spaces.of(file);
    return new Sizes(usage.size(), usage.space());
  }

  private static Sizes boundedSizes(Path file) throws IOException {
    try (Qcow2Layer layer = LayerFiles.openWhole(file)) {
      boolean large = Qcow2Space.l2Tables(layer) * layer.clusterSize() > MAX_COUNTED_INDEX;
      LayerUsage usage = large ? Qcow2Space.estimate(layer) : layer.usage();
      return new Sizes(
          layer.size(),
          new SpaceView(
              usage.dataBytes(), usage.indexBytes(), usage.fileBytes(), usage.allocatedBytes()));
    }
  }

  private List<SnapshotView> computeOrWarn(ResolvedDisk found, Family family, Path file) {
    try {
      return compute(found, family, file);
    } catch (IOException e) {
      context.warn("compute snapshots of %s are not listed".formatted(found.address()), e);
      return List.of();
    }
  }

  private List<SnapshotView> compute(ResolvedDisk found, Family family, Path file)
      throws IOException {
    LayerSpaces.LayerSpace cached = spaces.cached(file);
    return cached != null && cached.inside().isEmpty()
        ? List.of()
        : ConcurrentReadRetry.steady(() -> inside(found, family, file));
  }

  private List<SnapshotView> inside(ResolvedDisk found, Family family, Path file)
      throws IOException {
    List<SnapshotView> views = new ArrayList<>();
    DiskRow disk = found.disk();
    try (Qcow2Layer layer = LayerFiles.openToInspect(file)) {
      List<InternalSnapshot> inside = layer.snapshots().list();
      List<SnapshotRow> rows = ComputeSnapshots.rows(inside, family.computeRows(disk.id()), disk);
      for (int i = 0; i < rows.size(); i++) {
        SnapshotRow row = rows.get(i);
        String parent =
            rows.stream()
                .filter(r -> Objects.equals(r.internalId(), row.computeParent()))
                .findFirst()
                .map(SnapshotRow::name)
                .orElse(null);
        long children =
            rows.stream().filter(r -> Objects.equals(r.computeParent(), row.internalId())).count();
        boolean current = Objects.equals(disk.computeParent(), row.internalId());
        views.add(
            new SnapshotView(
                row.id(),
                found.address(),
                row.name(),
                SnapshotKind.COMPUTE,
                row.internalId(),
                row.automatic(),
                Instant.ofEpochMilli(row.createdMillis()),
                parent,
                row.parentKnown(),
                current,
                inside.get(i).diskSize(),
                file,
                List.of(),
                (int) children + (current ? 1 : 0),
                FileFacts.space(layer, inside.get(i))));
      }
    }
    return views;
  }
}
