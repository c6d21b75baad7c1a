// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.space;

import io.varve.engine.VarveException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.lifecycle.RestoreRow;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.pool.EngineCall;
import io.varve.engine.internal.pool.LayerFiles;
import io.varve.engine.internal.pool.PoolSite;
import io.varve.engine.internal.pool.Problems;
import io.varve.engine.internal.tree.DiskChanges;
import io.varve.engine.internal.tree.Family;
import io.varve.engine.internal.tree.Layers;
import io.varve.engine.internal.tree.Resolver;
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

/// Makes views of disks. A disk whose file cannot be read has a view all the same, with a problem.
public final class DiskViews {
  private final Context context;
  private final LayerSpaces spaces;

  public DiskViews(Context context, LayerSpaces spaces) {
    this.context = context;
    this.spaces = spaces;
  }

  public DiskView of(Resolver.Found found) {
    return of(found, context.read(tx -> Family.read(tx, found.disk().family())));
  }

  /// Of fast clones of one snapshot that were just made, all alike. One of their files is looked
  /// at, and none of their relatives.
  public List<DiskView> ofNew(PoolSite site, List<UUID> disks) {
    List<DiskRow> rows =
        context.read(tx -> disks.stream().map(id -> Layers.requireDisk(tx, id)).toList());
    DiskRow one = rows.getFirst();
    Family near = context.read(tx -> Family.near(tx, one, one.activeLayer()));
    List<LayerRow> chain =
        context.read(tx -> Layers.chain(tx, Layers.require(tx, one.activeLayer())));
    DiskView first = of(new Resolver.Found(site, one), near, chain);
    return rows.stream()
        .map(disk ->
            new DiskView(
                disk.id(),
                first.pool(),
                disk.name(),
                first.poolKind(),
                first.format(),
                first.size(),
                site.file(PoolSite.fileName(disk.activeLayer())),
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

  /// Tells of an operation that was cut short and could not be dealt with for this look.
  public static DiskView marked(DiskView disk) {
    String unfinished = EngineCall.unfinished(disk.id());
    return unfinished == null ? disk : disk.withProblem(unfinished);
  }

  public DiskView of(Resolver.Found found, Family family) {
    return of(found, family, family.chain(found.disk().activeLayer()));
  }

  /// @param chain all layers that the disk reads, also those that `family` lacks
  private DiskView of(Resolver.Found found, Family family, List<LayerRow> chain) {
    DiskRow disk = found.disk();
    LayerRow active = family.layer(disk.activeLayer());
    if (active == null) {
      return view(
          found, family, Path.of(""), List.of(), Look.NOTHING, "the active layer is missing");
    }
    Path file = found.site().file(active);
    try {
      LayerSpaces.LayerSpace said = spaces.of(file);
      List<InternalSnapshot> inside = List.of();
      if (!said.inside().isEmpty()) {
        try (Qcow2Layer layer = LayerFiles.openToLook(file)) {
          inside = layer.snapshots().list();
        }
      }
      // The cache may show that a disk has changed, but never that it has not.
      boolean changed = (inside.isEmpty() && said.holdsAnything()) || !isUnchanged(found);
      Look look = new Look(said.size(), changed, said.space());
      String problem =
          said.frozen()
              ? "it has a newer active layer than the pool's metadata lists: varve pool rescan "
                  + found.site().row().name()
              : missingBase(chain.getLast());
      String restore = RestoreRow.problem(context, found.disk());
      return view(found, family, file, inside, look, problem == null ? restore : problem);
    } catch (IOException e) {
      return view(found, family, file, List.of(), Look.NOTHING, problem(found.site(), e));
    }
  }

  /// Where the whole pool is not there, its files need no cure of their own.
  private static @Nullable String problem(PoolSite site, IOException e) {
    try {
      site.requirePresent();
      return Problems.of(e).getMessage();
    } catch (IOException | VarveException gone) {
      return Problems.of(gone).getMessage();
    }
  }

  private static @Nullable String missingBase(LayerRow lowest) {
    return lowest.parent() == null
        ? null
        : "its backing file " + PoolSite.fileName(lowest.parent()) + " is missing";
  }

  /// What the file of an active layer says.
  ///
  /// @param size in bytes, or -1 where it was not read
  private record Look(long size, boolean changed, SpaceView space) {
    static final Look NOTHING = new Look(-1, true, SpaceView.NONE);
  }

  private boolean isUnchanged(Resolver.Found found) {
    try {
      return DiskChanges.isUnchanged(context, found);
    } catch (IOException _) {
      // Not proved, so reported as changed. ChainHealth names a damaged backing file.
      return false;
    }
  }

  private static @Nullable InternalSnapshot standsOn(List<InternalSnapshot> inside, DiskRow disk) {
    return inside.stream()
        .filter(s -> s.id().equals(disk.computeParent()))
        .findFirst()
        .orElse(null);
  }

  private static DiskView view(
      Resolver.Found found,
      Family family,
      Path file,
      List<InternalSnapshot> inside,
      Look look,
      @Nullable String problem) {
    DiskRow disk = found.disk();
    List<LayerRow> chain = family.chain(disk.activeLayer());
    InternalSnapshot stood = standsOn(inside, disk);
    SnapshotRow beneath = chain.isEmpty() ? null : family.namedBeneath(chain.getFirst().parent());
    String parent = stood != null ? stood.name() : family.nameSeenFrom(disk.id(), beneath);
    return new DiskView(
        disk.id(),
        found.site().row().name(),
        disk.name(),
        found.site().row().kind(),
        LayerFormat.QCOW2,
        look.size < 0 ? disk.size() : look.size,
        file,
        chain.size(),
        family.storageNames(disk.id()).size() + inside.size(),
        parent,
        look.changed,
        family.clonedFrom(disk),
        Instant.ofEpochMilli(disk.createdMillis()),
        look.space,
        problem);
  }
}
