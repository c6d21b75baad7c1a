// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.service;

import io.varve.engine.DiskAddress;
import io.varve.engine.InvalidRequestException;
import io.varve.engine.Names;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.Snapshots;
import io.varve.engine.catalog.DeletedRow;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.HoldRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.Parts;
import io.varve.engine.internal.copies.ReplicaHolds;
import io.varve.engine.internal.doctor.Holds;
import io.varve.engine.internal.pool.LayerFiles;
import io.varve.engine.internal.pool.PoolSite;
import io.varve.engine.internal.pool.Problems;
import io.varve.engine.internal.pool.Room;
import io.varve.engine.internal.tree.Family;
import io.varve.engine.internal.tree.FreeNames;
import io.varve.engine.internal.tree.Layers;
import io.varve.engine.internal.tree.Policy;
import io.varve.engine.internal.tree.Resolver;
import io.varve.engine.internal.verb.ComputeVerb;
import io.varve.engine.model.DeleteOutcome;
import io.varve.engine.model.DeletePreview;
import io.varve.engine.model.DeletedView;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.HoldView;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotTree;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.policy.Verb;
import io.varve.image.ImageInUseException;
import io.varve.image.qcow2.InternalSnapshot;
import io.varve.image.qcow2.Qcow2Info;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// The verbs on snapshots.
final class SnapshotsImpl implements Snapshots {
  private final Parts parts;
  private final Graces graces;
  private final Abandoned left;
  private final FreeNames names;
  private final ComputeService compute;
  private final DiskSnapshots taking;

  SnapshotsImpl(Parts parts) {
    this.parts = parts;
    this.graces = new Graces(parts);
    this.left = new Abandoned(parts);
    this.names = new FreeNames(parts.context());
    this.compute = new ComputeService(parts);
    this.taking = new DiskSnapshots(parts);
  }

  @Override
  public SnapshotView create(DiskAddress disk, String name, SnapshotKindChoice choice) {
    Names.check("snapshot", name);
    return parts
        .verbs()
        .onDisk(
            disk.diskOnly(),
            found -> {
              SnapshotKind kind = kind(found.site(), choice);
              Policy.require(
                  parts.context(),
                  found.site(),
                  kind == SnapshotKind.STORAGE ? Verb.STORAGE_SNAPSHOT : Verb.COMPUTE_SNAPSHOT);
              names.require(found, name);
              Room.requireForLayer(parts.context(), found.site());
              if (kind == SnapshotKind.STORAGE) {
                taking.take(found, name);
              } else {
                compute.create(found, name);
              }
              return parts.snapshotViews().show(again(found, disk), disk.at(name));
            });
  }

  private static SnapshotKind kind(PoolSite site, SnapshotKindChoice choice) {
    return switch (choice) {
      case STORAGE -> SnapshotKind.STORAGE;
      case COMPUTE -> SnapshotKind.COMPUTE;
      case AUTO -> site.virtual() ? SnapshotKind.STORAGE : SnapshotKind.COMPUTE;
    };
  }

  private Resolver.Found again(Resolver.Found found, DiskAddress address) {
    return parts.resolver().again(found.disk().id(), address);
  }

  @Override
  public SnapshotTree tree(DiskAddress disk, boolean withSpace) {
    return Problems.guard(() -> parts.trees().tree(parts.verbs().look(disk), withSpace));
  }

  @Override
  public List<SnapshotView> list(DiskAddress disk) {
    return Problems.guard(() -> parts.snapshotViews().list(parts.verbs().look(disk)));
  }

  @Override
  public SnapshotView show(DiskAddress snapshot) {
    return Problems.guard(() -> parts.snapshotViews().show(parts.verbs().look(snapshot), snapshot));
  }

  @Override
  public DiskView revert(DiskAddress snapshot, @Nullable String keepAs) {
    String name = Resolver.snapshotName(snapshot);
    if (keepAs != null) {
      Names.check("snapshot", keepAs);
    }
    return parts
        .verbs()
        .onDiskOfNobody(
            snapshot,
            found -> {
              if (keepAs != null) {
                names.require(found, keepAs);
                Room.requireForLayer(parts.context(), found.site());
              }
              Optional<SnapshotRow> row = storageRow(found, name);
              if (row.isPresent()) {
                List<Resolver.Found> disks = List.of(found);
                String abandoned = keepAs == null ? left.name(disks) : null;
                revertStorage(found, row.get(), keepAs == null ? abandoned : keepAs);
                left.endUnder(abandoned, disks);
                parts.reaper().collect(found.site(), found.disk().family(), false);
              } else {
                compute.revert(found, internal(found, snapshot), keepAs);
              }
              return parts.diskViews().of(again(found, snapshot));
            });
  }

  private void revertStorage(Resolver.Found found, SnapshotRow row, @Nullable String keepAs)
      throws IOException {
    LayerRow target = parts.context().read(tx -> Layers.require(tx, row.layer()));
    try {
      parts.revert().revert(found, target, keepAs);
    } catch (ImageInUseException e) {
      throw UsedDisks.refusal(parts, found, row.name(), e);
    }
  }

  private Optional<SnapshotRow> storageRow(Resolver.Found found, String name) {
    return parts
        .context()
        .read(tx -> tx.snapshot(found.disk().id(), name))
        .filter(row -> row.kind() == SnapshotKind.STORAGE);
  }

  /// The storage snapshots of a disk by name.
  private Map<String, SnapshotRow> storageRows(Resolver.Found found) {
    return parts.context().read(tx -> tx.snapshots(found.disk().id())).stream()
        .filter(row -> row.kind() == SnapshotKind.STORAGE)
        .collect(Collectors.toMap(SnapshotRow::name, Function.identity()));
  }

  InternalSnapshot internal(Resolver.Found found, DiskAddress snapshot) throws IOException {
    LayerRow active = Layers.active(parts.context(), found.disk());
    try (Qcow2Layer layer = LayerFiles.openToLook(found.site().file(active))) {
      return ComputeVerb.named(layer, snapshot);
    }
  }

  @Override
  public DeleteOutcome delete(DiskAddress snapshot) {
    return delete(List.of(snapshot));
  }

  @Override
  public DeleteOutcome delete(List<DiskAddress> snapshots) {
    return delete(snapshots, null);
  }

  @Override
  public DeleteOutcome delete(List<DiskAddress> snapshots, @Nullable Duration grace) {
    DiskAddress disk = oneDisk(snapshots);
    if (grace != null) {
      Graces.requirePossible(grace);
    }
    return parts
        .verbs()
        .onDisk(
            disk,
            found -> {
              requireDeletable(found, snapshots, grace);
              return delete(found, snapshots, grace);
            });
  }

  /// Refuses, before anything is deleted, if one of them is not there or held, or cannot come back
  /// as asked.
  void requireDeletable(Resolver.Found found, List<DiskAddress> snapshots, @Nullable Duration grace)
      throws IOException {
    requireFree(found, snapshots);
    Map<String, SnapshotRow> rows = storageRows(found);
    for (DiskAddress snapshot : snapshots) {
      if (!rows.containsKey(Resolver.snapshotName(snapshot))) {
        internal(found, snapshot);
        if (grace != null && !grace.isZero()) {
          throw Graces.notInside("'" + snapshot + "' cannot be recovered");
        }
      }
    }
  }

  /// Under the lock of the disk's family, after [#requireDeletable].
  DeleteOutcome delete(Resolver.Found found, List<DiskAddress> snapshots, @Nullable Duration grace)
      throws IOException {
    DeleteOutcome all = null;
    List<SnapshotRow> storage = new ArrayList<>();
    Map<String, SnapshotRow> rows = storageRows(found);
    for (DiskAddress snapshot : snapshots) {
      SnapshotRow row = rows.get(Resolver.snapshotName(snapshot));
      if (row != null) {
        storage.add(row);
      } else {
        DeleteOutcome one = compute.delete(found, internal(found, snapshot));
        all = all == null ? one : all.plus(one);
      }
    }
    if (!storage.isEmpty()) {
      long millis = grace == null ? found.site().row().undeleteMillis() : grace.toMillis();
      DeleteOutcome rest = deleteStorage(found, storage, millis);
      all = all == null ? rest : rest.plus(all);
    }
    return Objects.requireNonNull(all);
  }

  private DeleteOutcome deleteStorage(Resolver.Found found, List<SnapshotRow> rows, long grace)
      throws IOException {
    PoolSite site = found.site();
    UUID family = found.disk().family();
    List<String> shown = rows.stream().map(row -> found.disk().name() + "@" + row.name()).toList();
    return grace == 0
        ? parts.reaper().delete(site, family, rows, shown)
        : parts.reaper().deleteUntil(site, family, rows, shown, parts.context().now() + grace);
  }

  @Override
  public List<DeletedView> deleted(@Nullable DiskAddress disk) {
    return Problems.guard(
        () -> graces.list(disk == null ? null : parts.verbs().look(disk.diskOnly())));
  }

  @Override
  public SnapshotView undelete(DiskAddress snapshot, @Nullable String newName) {
    if (newName != null) {
      Names.check("snapshot", newName);
    }
    return parts
        .verbs()
        .onDisk(
            snapshot,
            found -> {
              DeletedRow row = graces.require(found, Resolver.snapshotName(snapshot));
              String name = newName == null ? row.name() : newName;
              names.require(found, name, "Recover it under another name (--as NEW-NAME).");
              return graces.undelete(found, row, name);
            });
  }

  private Family family(DiskRow disk) {
    return parts.context().read(tx -> Family.read(tx, disk.family()));
  }

  private static DiskAddress oneDisk(List<DiskAddress> snapshots) {
    snapshots.forEach(Resolver::snapshotName);
    List<DiskAddress> disks = snapshots.stream().map(DiskAddress::diskOnly).distinct().toList();
    if (disks.size() != 1 || snapshots.stream().distinct().count() < snapshots.size()) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_REQUEST,
          disks.size() == 1
              ? "a snapshot is named twice"
              : "the snapshots are of " + disks.size() + " disks, expected one",
          "Name each snapshot of one disk once.");
    }
    return disks.getFirst();
  }

  @Override
  public DeletePreview preview(List<DiskAddress> snapshots) {
    DiskAddress disk = oneDisk(snapshots);
    // No job takes a layer away while it is looked at.
    return parts
        .verbs()
        .previewing(
            disk,
            found -> {
              requireFree(found, snapshots);
              List<SnapshotRow> storage = new ArrayList<>();
              List<String> inside = new ArrayList<>();
              long inFile = 0;
              Map<String, SnapshotRow> rows = storageRows(found);
              for (DiskAddress snapshot : snapshots) {
                SnapshotRow row = rows.get(Resolver.snapshotName(snapshot));
                if (row != null) {
                  storage.add(row);
                } else {
                  SnapshotView view = parts.snapshotViews().show(found, snapshot);
                  inside.add(found.disk().name() + "@" + view.name());
                  // What it shares with the disk or with others stays.
                  inFile += view.space().allocatedBytes() + view.space().indexBytes();
                }
              }
              DeletePreview preview =
                  new DeletePreviews(found.site(), family(found.disk())).ofSnapshots(storage);
              if (!storage.isEmpty()) {
                preview = Graces.noted(preview, found.site(), "snapshots");
              }
              if (inside.isEmpty()) {
                return preview;
              }
              Path image = found.site().file(Layers.active(parts.context(), found.disk()));
              long bytes = inFile + tableOfLast(image, inside.size());
              return preview.withInside(inside, bytes, punches(image));
            });
  }

  /// True if the store gets back what is freed inside the image.
  private static boolean punches(Path image) {
    // A user who may not write to it cannot punch; nothing is written here.
    try (FileStorage file = FileStorage.open(image, FileAccess.READ_WRITE, LockMode.NONE)) {
      return file.capabilities().punch();
    } catch (IOException _) {
      return false;
    }
  }

  /// With the last snapshot the table that lists them goes too.
  private static long tableOfLast(Path image, int deleted) throws IOException {
    try (Qcow2Layer layer = LayerFiles.openToLook(image)) {
      Qcow2Info info = layer.info();
      return info.snapshots() == deleted ? info.clusterSize() : 0;
    }
  }

  @Override
  public List<DiskAddress> select(DiskAddress address) {
    return Problems.guard(() -> {
      DiskRow disk = parts.resolver().disk(address).disk();
      return new SnapshotRange(family(disk), disk, address).select();
    });
  }

  /// Refuses, before anything is deleted, if a user holds one of them.
  private void requireFree(Resolver.Found found, List<DiskAddress> snapshots) {
    Map<String, SnapshotRow> known = storageRows(found);
    List<SnapshotRow> rows =
        snapshots.stream()
            .map(each -> known.get(Resolver.snapshotName(each)))
            .filter(Objects::nonNull)
            .toList();
    Holds.requireFree(parts.context(), found, rows);
  }

  @Override
  public HoldView hold(DiskAddress snapshot, String holder, String reason) {
    Names.checkText("holder", holder);
    Names.checkText("reason", reason);
    return parts
        .verbs()
        .onDisk(
            snapshot,
            found -> {
              SnapshotRow row = requireStorage(found, snapshot);
              Holds.requireFree(parts.context(), found, List.of(row));
              parts.label().hold(found.site(), found.disk().family(), row, holder, reason);
              HoldRow made = parts.context().read(tx -> tx.hold(row.id())).orElseThrow();
              return Holds.view(found.address() + "@" + row.name(), made);
            });
  }

  @Override
  public void release(DiskAddress snapshot) {
    parts
        .verbs()
        .onDisk(
            snapshot,
            found -> {
              SnapshotRow row = requireStorage(found, snapshot);
              ReplicaHolds.release(parts, found, row);
              return true;
            });
  }

  @Override
  public List<HoldView> holds(DiskAddress disk) {
    return Problems.guard(() -> {
      Resolver.Found found = parts.verbs().look(disk);
      return parts
          .context()
          .read(tx ->
              tx.snapshots(found.disk().id()).stream()
                  .flatMap(row ->
                      tx
                          .hold(row.id())
                          .map(hold -> Holds.view(found.address() + "@" + row.name(), hold))
                          .stream())
                  .toList());
    });
  }

  @Override
  public SnapshotView rename(DiskAddress snapshot, String newName) {
    Names.check("snapshot", newName);
    return parts
        .verbs()
        .onDisk(
            snapshot,
            found -> {
              SnapshotRow row = requireStorage(found, snapshot);
              names.require(found, newName);
              boolean held = parts.context().read(tx -> tx.hold(row.id())).isPresent();
              parts.label().rename(found.site(), found.disk().family(), row, newName, held);
              return parts.snapshotViews().show(found, snapshot.diskOnly().at(newName));
            });
  }

  private SnapshotRow requireStorage(Resolver.Found found, DiskAddress snapshot)
      throws IOException {
    Optional<SnapshotRow> row = storageRow(found, Resolver.snapshotName(snapshot));
    if (row.isEmpty()) {
      internal(found, snapshot);
      throw new RefusedException(
          ProblemCode.NOT_ALLOWED_HERE,
          "'"
              + snapshot
              + "' is a compute snapshot, stored inside an image that other programs can change",
          "Only storage snapshots can be held or renamed.");
    }
    return row.get();
  }
}
