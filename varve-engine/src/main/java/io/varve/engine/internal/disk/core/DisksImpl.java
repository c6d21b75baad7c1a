// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.core;

import io.varve.engine.DamagedException;
import io.varve.engine.DiskAddress;
import io.varve.engine.Disks;
import io.varve.engine.InvalidRequestException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.machine.VmMembership;
import io.varve.engine.internal.access.open.LayerUse;
import io.varve.engine.internal.disk.merge.PunchFirst;
import io.varve.engine.internal.disk.merge.Reaper;
import io.varve.engine.internal.disk.snapshot.DeletePreviews;
import io.varve.engine.internal.disk.snapshot.Holds;
import io.varve.engine.internal.disk.snapshot.SnapshotTrash;
import io.varve.engine.internal.disk.snapshot.UsedDisks;
import io.varve.engine.internal.disk.space.ChainHealth;
import io.varve.engine.internal.disk.space.DiskViews;
import io.varve.engine.internal.disk.space.LayerSpaces;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.lifecycle.MirrorRow;
import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.internal.store.lifecycle.RestoreRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.EngineCall;
import io.varve.engine.internal.store.pool.FreeSpaceGuard;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.Overlays;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.pool.RefusedLayers;
import io.varve.engine.internal.store.tree.DevicePools;
import io.varve.engine.internal.store.tree.DiskChanges;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.internal.store.tree.FreeNames;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.ChainSummary;
import io.varve.engine.model.CloneOutcome;
import io.varve.engine.model.DeleteOutcome;
import io.varve.engine.model.DeletePreview;
import io.varve.engine.model.DeletedDiskView;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.ExportSpec;
import io.varve.engine.model.ImportSpec;
import io.varve.engine.model.NodeRole;
import io.varve.engine.text.Count;
import io.varve.engine.text.Names;
import io.varve.image.ImageException;
import io.varve.image.LayerFormat;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.qcow2.Qcow2Layer;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The operations on disks.
public record DisksImpl(
    Context context,
    Journal journal,
    Resolver resolver,
    OperationRunner operations,
    LayerSpaces spaces,
    DiskViews diskViews,
    Reaper reaper,
    PunchFirst punchFirst,
    DeleteDisk deleteDisk,
    MakeDisk makeDisk,
    RegisterImage register,
    UnregisterImage unregister,
    Resize resize,
    RenameDisk rename,
    UsedDisks usedDisks,
    ImageFiles images,
    DeletedDisks deleted)
    implements Disks {
  /// The minimum number of disks to inspect in parallel.
  private static final int MANY = 64;

  @Override
  public DiskView create(String pool, String name, DiskSpec spec) {
    Names.check("disk", name);
    requireShape(spec);
    return Problems.guard(() -> {
      PoolDirectory poolDir = resolver.pool(pool);
      poolDir.requirePresent();
      Qcow2CreateOptions options = options(poolDir, spec);
      MakeDisk.Plan plan = makeDisk.plan(poolDir, name, spec.formatDevice());
      DevicePools.requireConfirmed(context, poolDir);
      FreeSpaceGuard.requireForLayer(context, poolDir);
      operations.inPool(poolDir, plan.family(), () -> makeDisk.make(plan, MakeDisk.empty(options)));
      return view(plan.disk(), pool, name);
    });
  }

  private static void requireShape(DiskSpec spec) {
    Resize.requireSize(spec.size());
    if (Integer.bitCount(spec.clusterSize()) > 1 || spec.clusterSize() < 0) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_REQUEST,
          "a cluster cannot have " + spec.clusterSize() + " bytes",
          "Give a power of two from 512 to 2097152.");
    }
  }

  private static Qcow2CreateOptions options(PoolDirectory poolDir, DiskSpec spec)
      throws IOException {
    Boolean asked = spec.extendedL2();
    boolean chosen = spec.clusterSize() != 0;
    int usual = chosen ? spec.clusterSize() : DiskSpec.DEFAULT_CLUSTER_SIZE;
    boolean extended = asked == null ? Overlays.extendedL2(poolDir, usual, spec.version()) : asked;
    int cluster = chosen ? usual : Overlays.clusterSize(usual, extended, spec.size());
    return Qcow2CreateOptions.ofSize(spec.size())
        .withVersion(spec.version())
        .withClusterBits(Integer.numberOfTrailingZeros(cluster))
        .withExtendedL2(extended);
  }

  private DiskView view(UUID disk, String pool, String name) {
    return diskViews.of(resolver.again(disk, DiskAddress.disk(pool, name)));
  }

  @Override
  public CloneOutcome importImage(String pool, String name, Path image, LayerFormat format) {
    return importImage(pool, name, ImportSpec.declared(image, format));
  }

  @Override
  public CloneOutcome importImage(String pool, String name, ImportSpec image) {
    Names.check("disk", name);
    return Problems.guard(() -> images.takeIn(resolver.pool(pool), name, image));
  }

  @Override
  public DiskView register(String pool, String name, Path image) {
    Names.check("disk", name);
    return Problems.guard(() -> {
      PoolDirectory poolDir = resolver.pool(pool);
      if (poolDir.virtual()) {
        throw new RefusedException(
            ProblemCode.NOT_ALLOWED_HERE,
            "pool '" + pool + "' is virtual storage, where Varve creates the files itself",
            "Import a copy of the image, or register it in a pool on external storage.");
      }
      ImageFiles.requireFile(image);
      UUID disk = context.newId();
      operations.inPool(
          poolDir,
          disk,
          () -> {
            register.register(poolDir, name, image, disk);
            return disk;
          });
      return view(disk, pool, name);
    });
  }

  @Override
  public void unregister(DiskAddress disk) {
    operations.onDiskOfNobody(
        disk.diskOnly(),
        found -> {
          unregister.unregister(found);
          return true;
        });
  }

  @Override
  public CloneOutcome exportImage(DiskAddress source, Path target, ExportSpec spec) {
    return Problems.guard(() -> images.giveOut(source, target, spec));
  }

  @Override
  public List<DiskView> list(@Nullable String pool) {
    return Problems.guard(() -> {
      List<ResolvedDisk> found = new ArrayList<>();
      if (pool != null) {
        PoolDirectory poolDir = resolver.pool(pool);
        context.rows().requireResponding(poolDir);
        journal.mark(poolDir);
        rows(poolDir.row()).forEach(disk -> found.add(new ResolvedDisk(poolDir, disk)));
      } else {
        List<PoolRow> pools = context.respondingPools();
        for (PoolRow row : pools) {
          PoolDirectory poolDir = new PoolDirectory(row);
          journal.mark(poolDir);
          rows(row).forEach(disk -> found.add(new ResolvedDisk(poolDir, disk)));
        }
      }
      return views(found);
    });
  }

  private List<DiskRow> rows(PoolRow pool) {
    return context.read(tx -> tx.disksOfPool(pool.id()));
  }

  /// Reads each family once: a thousand clones are one family.
  private List<DiskView> views(List<ResolvedDisk> found) {
    Map<UUID, Family> families = new HashMap<>();
    Map<UUID, ChainHealth> chains = new HashMap<>();
    for (ResolvedDisk each : found) {
      Family family =
          families.computeIfAbsent(
              each.disk().family(), id -> context.read(tx -> Family.read(tx, id)));
      chains.computeIfAbsent(
          each.disk().family(), _ -> new ChainHealth(each.poolDir(), family, spaces));
    }
    return (found.size() < MANY ? found.stream() : found.parallelStream())
            .map(each -> {
              UUID family = each.disk().family();
              DiskView view = view(each, Objects.requireNonNull(families.get(family)));
              return withChainProblem(
                  view, each.disk(), Objects.requireNonNull(chains.get(family)));
            })
            .sorted(Comparator.comparing(DiskView::pool).thenComparing(DiskView::name))
            .toList()
            .stream()
            .map(DiskViews::marked)
            .toList();
  }

  private DiskView view(ResolvedDisk disk, Family family) {
    return Problems.guard(() -> EngineCall.withCachedRows(() -> diskViews.of(disk, family)));
  }

  /// Adds any missing or replaced layer as the view's problem.
  private static DiskView withChainProblem(DiskView view, DiskRow disk, ChainHealth chain) {
    String problem = view.problem() == null ? chain.problem(disk) : null;
    return problem == null ? view : view.withProblem(problem);
  }

  @Override
  public DiskView show(DiskAddress disk) {
    return Problems.guard(() -> {
      ResolvedDisk found = operations.look(disk);
      Family family = context.read(tx -> Family.read(tx, found.disk().family()));
      DiskView view = diskViews.of(found, family);
      return DiskViews.marked(
          withChainProblem(view, found.disk(), new ChainHealth(found.poolDir(), family, spaces)));
    });
  }

  @Override
  public ChainSummary chain(DiskAddress disk) {
    return Problems.guard(() ->
        EngineCall.withCachedRows(() -> {
          ResolvedDisk found = resolver.disk(disk);
          PoolRow pool = found.poolDir().row();
          UUID active = found.disk().activeLayer();
          List<LayerRow> chain =
              context.read(tx -> Family.read(tx, found.disk().family())).chain(active);
          if (chain.isEmpty()) {
            DiskView view = show(disk);
            return new ChainSummary(
                view.pool(), view.name(), view.poolKind(), view.file(), view.depth());
          }
          return new ChainSummary(
              pool.name(),
              found.disk().name(),
              pool.kind(),
              found.poolDir().file(Layers.active(context, found.disk())),
              chain.size());
        }));
  }

  @Override
  public void finish(DiskAddress disk) {
    operations.opening(disk.diskOnly(), _ -> true);
  }

  @Override
  public Path path(DiskAddress disk) {
    return operations.openingToWrite(
        disk.diskOnly(),
        found -> {
          LayerRow active = Layers.active(context, found.disk());
          RefusedLayers.requireNone(found.poolDir(), active.id());
          if (found.poolDir().virtual() && LayerUse.isFrozen(found.poolDir(), active.id())) {
            throw new DamagedException(
                ProblemCode.FOREIGN_FILE,
                "disk '%s' has a newer active layer than the pool's metadata lists"
                    .formatted(found.address()),
                "Rebuild the metadata from the files: varve pool rescan "
                    + found.poolDir().row().name()
                    + ".");
          }
          DevicePools.requireOwnVolume(context, found.poolDir());
          return found.poolDir().file(active);
        });
  }

  @Override
  public DiskView rename(DiskAddress disk, String newName) {
    Names.check("disk", newName);
    return operations
        .includingMirrors()
        .onDisk(
            disk.diskOnly(),
            found -> {
              new FreeNames(context).requireForDisks(found.poolDir(), List.of(newName));
              operations.requireNameUnused(found);
              RestoreRow.requireComplete(context, found.disk());
              RestoreRow.requireUnclaimed(context, found.disk().pool(), newName);
              VmMembership membership = new VmMembership(context);
              List<String> vms = membership.vmsOf(found.disk().id());
              rename.rename(found, newName);
              membership.recordAddresses(vms);
              return diskViews.of(resolver.again(found.disk().id(), disk));
            });
  }

  @Override
  public DiskView resize(DiskAddress disk, long newSize, boolean allowShrink) {
    return operations.onDisk(
        disk.diskOnly(),
        found -> {
          if (!resize.growServed(found, newSize) && !resize.growRunning(found, newSize)) {
            usedDisks.requireNoGuest(found, null);
            resize.resize(found, newSize, allowShrink);
          }
          return diskViews.of(resolver.again(found.disk().id(), disk));
        });
  }

  @Override
  public DeleteOutcome delete(DiskAddress disk, boolean withSnapshots, @Nullable Duration grace) {
    if (grace != null) {
      SnapshotTrash.requirePossible(grace);
    }
    return operations
        .includingMirrors()
        .onDisk(
            disk.diskOnly(),
            found -> {
              usedDisks.requireNoGuest(found, null);
              if (MirrorRow.of(context, found.disk()).isPresent()
                  && !new VmMembership(context).vmsOf(found.disk().id()).isEmpty()) {
                throw new RefusedException(
                    ProblemCode.NOT_ALLOWED_HERE,
                    "disk '%s' is a mirror that a VM needs".formatted(found.address()),
                    "Delete all its mirrors with varve vm delete VM, or first run: varve vm protect"
                        + " VM --exclude DEVICE");
              }
              requireDeletable(found, withSnapshots);
              long time = undeletePeriod(found, grace);
              if (time > 0) {
                return deleted.delete(found, time);
              }
              DeleteOutcome outcome = deleteDisk.delete(found);
              // This disk may have been the last reader of layers of earlier deleted disks.
              Reaper.Collected others =
                  reaper.collect(found.poolDir(), found.disk().family(), false);
              return outcome.plus(
                  new DeleteOutcome(
                      outcome.how(),
                      others.freedBytes(),
                      0,
                      0,
                      0,
                      true,
                      others.removed(),
                      others.jobs(),
                      others.notes()));
            });
  }

  @Override
  public List<DeletedDiskView> deleted(@Nullable String pool) {
    return Problems.guard(() -> deleted.list(pool));
  }

  @Override
  public DiskView undelete(DiskAddress disk, @Nullable String newName) {
    if (newName != null) {
      Names.check("disk", newName);
    }
    return Problems.guard(() -> deleted.undelete(disk.diskOnly(), newName));
  }

  @Override
  public void requireUnused(DiskAddress disk) {
    operations.previewing(
        disk.diskOnly(),
        found -> {
          // A running VM can revert to a compute snapshot that includes its memory.
          if (disk.snapshot() == null || found.poolDir().virtual()) {
            usedDisks.requireUnused(found, disk.snapshot());
          }
          return true;
        });
  }

  @Override
  public boolean isUnchanged(DiskAddress disk) {
    return operations.opening(
        disk.diskOnly(),
        found ->
            DiskChanges.isUnchanged(context, found)
                && hasOwnParent(found)
                && operations.drift().find(found).isEmpty());
  }

  private boolean hasOwnParent(ResolvedDisk found) {
    String parent = diskViews.of(found).parent();
    return parent != null && !parent.contains("@") && !isUndoSnapshot(found, parent);
  }

  /// Such a snapshot is not replicated and expires, so its content needs another one.
  private boolean isUndoSnapshot(ResolvedDisk found, String name) {
    return context.read(tx ->
        tx.snapshot(found.disk().id(), name)
            .filter(row -> RemarkRow.isFrom(tx, found.disk().pool(), row, RemarkRow.Origin.REVERT))
            .isPresent());
  }

  @Override
  public DeletePreview previewDelete(DiskAddress disk, boolean withSnapshots) {
    return operations.previewing(
        disk.diskOnly(), found -> previewDelete(found, requireDeletable(found, withSnapshots)));
  }

  public DeletePreview previewDeleteWithVm(DiskAddress disk) {
    return operations.previewing(
        disk, found -> previewDelete(found, requireDeletableWithVm(found)));
  }

  private DeletePreview previewDelete(ResolvedDisk found, List<String> snapshots)
      throws IOException {
    DiskRow row = found.disk();
    Family family = context.read(tx -> Family.read(tx, row.family()));
    DeletePreview preview =
        new DeletePreviews(context, punchFirst, found.poolDir(), family).ofDisk(row, snapshots);
    return SnapshotTrash.noted(preview, found.poolDir(), "disks");
  }

  /// Like [#requireDeletable] with all snapshots, for a VM whose replication ends first.
  public List<String> requireDeletableWithVm(ResolvedDisk found) throws IOException {
    Layers.requireAny(context, found.poolDir());
    Holds.requireFreeWithoutReplicas(
        context, found, context.read(tx -> tx.snapshots(found.disk().id())));
    return snapshots(found);
  }

  /// Refuses a disk with a held snapshot, or with any snapshot unless `withSnapshots` is set.
  /// Returns the snapshots' names.
  public List<String> requireDeletable(ResolvedDisk found, boolean withSnapshots)
      throws IOException {
    Layers.requireAny(context, found.poolDir());
    List<String> snapshots = snapshots(found);
    if (!snapshots.isEmpty() && !withSnapshots) {
      throw new RefusedException(
          ProblemCode.HAS_SNAPSHOTS,
          "disk '" + found.address() + "' has " + Count.of(snapshots.size(), "snapshot"),
          "Delete them first, or delete the disk with them (--with-snapshots).");
    }
    Holds.requireFree(context, found, context.read(tx -> tx.snapshots(found.disk().id())));
    return snapshots;
  }

  /// Refuses an undelete period in a pool that does not support it.
  public void requireGrace(ResolvedDisk found, @Nullable Duration grace) {
    if (undeletePeriod(found, grace) > 0) {
      DeletedDisks.requireReturn(found);
    }
  }

  /// In milliseconds. A disk without any file has nothing to undelete.
  private long undeletePeriod(ResolvedDisk found, @Nullable Duration grace) {
    long time = grace == null ? found.poolDir().row().undeleteMillis() : grace.toMillis();
    if (time == 0 || !found.poolDir().virtual()) {
      return time;
    }
    List<LayerRow> own =
        context.read(tx -> Family.read(tx, found.disk().family())).layersOf(found.disk().id());
    List<LayerRow> missing =
        own.stream().filter(layer -> Files.notExists(found.poolDir().file(layer))).toList();
    if (missing.size() == own.size()) {
      return 0;
    }
    for (LayerRow layer : missing) {
      if (layer.role() == NodeRole.ACTIVE || layer.role() == NodeRole.SNAPSHOT) {
        throw new DamagedException(
            ProblemCode.LAYER_MISSING,
            "file %s is missing, so disk '%s' could not be undeleted"
                .formatted(found.poolDir().file(layer), found.address()),
            "Restore the file, or delete permanently with --grace none.");
      }
    }
    return time;
  }

  private List<String> snapshots(ResolvedDisk found) throws IOException {
    Family family = context.read(tx -> Family.read(tx, found.disk().family()));
    List<String> names = new ArrayList<>();
    family.storageNames(found.disk().id()).forEach(row -> names.add(row.name()));
    LayerRow active = family.layer(found.disk().activeLayer());
    if (active == null || !Files.exists(found.poolDir().file(active))) {
      return names;
    }
    try (Qcow2Layer layer = LayerFiles.openToInspect(found.poolDir().file(active))) {
      layer.snapshots().list().forEach(inside -> names.add(inside.name()));
    } catch (ImageException _) {
      // A damaged image can still be deleted.
    }
    return names;
  }
}
