// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.space;

import io.varve.engine.DamagedException;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.store.lifecycle.RestoreRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.EngineCall;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.pool.RefusedLayers;
import io.varve.engine.internal.store.tree.DiskChanges;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.SpaceView;
import io.varve.image.LayerFormat;
import io.varve.image.qcow2.InternalSnapshot;
import io.varve.image.qcow2.Qcow2Layer;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Builds disk views. An unreadable file is reported as the view's problem.
public record DiskViews(Context context, LayerSpaces spaces) {
  /// Part of each problem that a rescan resolves.
  public static final String RESCAN = ": varve pool rescan ";

  public DiskView of(ResolvedDisk found) {
    return of(found, context.read(tx -> Family.read(tx, found.disk().family())));
  }

  /// Views of new fast clones of one snapshot. They are identical, so only one clone is inspected.
  public List<DiskView> ofNew(PoolDirectory poolDir, List<UUID> disks) {
    List<DiskRow> rows =
        context.read(tx -> disks.stream().map(id -> Layers.requireDisk(tx, id)).toList());
    DiskRow one = rows.getFirst();
    Family near = context.read(tx -> Family.near(tx, one, one.activeLayer()));
    List<LayerRow> chain =
        context.read(tx -> Layers.chain(tx, Layers.require(tx, one.activeLayer())));
    DiskView first = of(new ResolvedDisk(poolDir, one), near, chain);
    return rows.stream()
        .map(disk ->
            new DiskView(
                disk.id(),
                first.pool(),
                disk.name(),
                first.poolKind(),
                first.format(),
                first.size(),
                poolDir.file(PoolDirectory.fileName(disk.activeLayer())),
                chain.size(),
                0,
                first.parent(),
                first.changedSince(),
                first.clonedFrom(),
                first.created(),
                first.space(),
                first.problem()))
        .toList();
  }

  /// Reports in the view any interrupted operation that this call could not recover.
  public static DiskView marked(DiskView disk) {
    String unfinished = EngineCall.unfinished(disk.id());
    return unfinished == null ? disk : disk.withProblem(unfinished);
  }

  public DiskView of(ResolvedDisk found, Family family) {
    return of(found, family, family.chain(found.disk().activeLayer()));
  }

  /// @param chain the disk's complete chain, even if `family` is only partly loaded
  private DiskView of(ResolvedDisk found, Family family, List<LayerRow> chain) {
    DiskRow disk = found.disk();
    LayerRow active = family.layer(disk.activeLayer());
    if (active == null) {
      return view(
          found, family, Path.of(""), List.of(), ActiveInfo.NOTHING, "the active layer is missing");
    }
    Path file = found.poolDir().file(active);
    try {
      if (RefusedLayers.has(found.poolDir(), active.id())) {
        String why = "a rescan has refused its files" + RESCAN + found.poolDir().row().name();
        return view(found, family, file, List.of(), ActiveInfo.NOTHING, why);
      }
      LayerSpaces.LayerSpace usage = spaces.of(file);
      List<InternalSnapshot> inside = List.of();
      if (!usage.inside().isEmpty()) {
        try (Qcow2Layer layer = LayerFiles.openToInspect(file)) {
          inside = layer.snapshots().list();
        }
      }
      // The cache may show that a disk has changed, but never that it has not.
      boolean changed = (inside.isEmpty() && usage.holdsAnything()) || !isUnchanged(found);
      ActiveInfo info = new ActiveInfo(usage.size(), changed, usage.space());
      String problem =
          usage.frozen()
              ? "it has a newer active layer than the pool's metadata lists"
                  + RESCAN
                  + found.poolDir().row().name()
              : missingBase(chain.getLast());
      String restore = RestoreRow.problem(context, found.disk());
      return view(found, family, file, inside, info, problem == null ? restore : problem);
    } catch (IOException e) {
      return view(found, family, file, List.of(), ActiveInfo.NOTHING, problem(found.poolDir(), e));
    }
  }

  /// If the pool is unavailable, reports that instead of the file's error.
  private static @Nullable String problem(PoolDirectory poolDir, IOException e) {
    try {
      poolDir.requirePresent();
      return Problems.of(e).getMessage();
    } catch (IOException | VarveException gone) {
      return Problems.of(gone).getMessage();
    }
  }

  private static @Nullable String missingBase(LayerRow lowest) {
    return lowest.parent() == null
        ? null
        : "its backing file " + PoolDirectory.fileName(lowest.parent()) + " is missing";
  }

  /// The properties read from an active layer.
  ///
  /// @param size in bytes, or -1 if unknown
  private record ActiveInfo(long size, boolean changed, SpaceView space) {
    static final ActiveInfo NOTHING = new ActiveInfo(-1, true, SpaceView.NONE);
  }

  private boolean isUnchanged(ResolvedDisk found) {
    try {
      return DiskChanges.isUnchanged(context, found);
    } catch (IOException | DamagedException _) {
      // Not proved, so reported as changed. ChainHealth names a damaged backing file, and a
      // concurrent revert or delete may have removed the active layer.
      return false;
    }
  }

  private static @Nullable InternalSnapshot currentSnapshot(
      List<InternalSnapshot> inside, DiskRow disk) {
    return inside.stream()
        .filter(s -> s.id().equals(disk.computeParent()))
        .findFirst()
        .orElse(null);
  }

  private static DiskView view(
      ResolvedDisk found,
      Family family,
      Path file,
      List<InternalSnapshot> inside,
      ActiveInfo info,
      @Nullable String problem) {
    DiskRow disk = found.disk();
    List<LayerRow> chain = family.chain(disk.activeLayer());
    InternalSnapshot current = currentSnapshot(inside, disk);
    SnapshotRow beneath = chain.isEmpty() ? null : family.namedBeneath(chain.getFirst().parent());
    String parent = current != null ? current.name() : family.nameSeenFrom(disk.id(), beneath);
    return new DiskView(
        disk.id(),
        found.poolDir().row().name(),
        disk.name(),
        found.poolDir().row().kind(),
        LayerFormat.QCOW2,
        info.size < 0 ? disk.size() : info.size,
        file,
        chain.size(),
        family.storageNames(disk.id()).size() + inside.size(),
        parent,
        info.changed,
        family.clonedFrom(disk),
        Instant.ofEpochMilli(disk.createdMillis()),
        info.space,
        problem);
  }
}
