// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.doctor;

import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.IntentRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.file.MountPoints;
import io.varve.engine.integrity.Damage;
import io.varve.engine.integrity.ScrubSpec;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.disk.integrity.KnownDamage;
import io.varve.engine.internal.disk.integrity.ScrubPass;
import io.varve.engine.internal.disk.merge.Compaction;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.metadata.ClusterRow;
import io.varve.engine.internal.store.pool.ChainIndexes;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolFile;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.pool.RefusedLayers;
import io.varve.engine.internal.store.pool.RenameMarkers;
import io.varve.engine.internal.store.pool.RetainedLayers;
import io.varve.engine.internal.store.pool.Rows;
import io.varve.engine.internal.store.pool.SetAside;
import io.varve.engine.internal.store.state.StateFolder;
import io.varve.engine.internal.store.tree.DevicePools;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.CompactionPlan.DeepDisk;
import io.varve.engine.model.DoctorReport;
import io.varve.engine.model.DoctorReport.Kind;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.text.Count;
import io.varve.image.qcow2.Qcow2Layer;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.UUID;

/// Checks a pool under its exclusive lock: the journal, each layer, the backing references, the
/// metadata, and any stray files.
///
/// A repair never guesses and never deletes data that could be useful. Unreferenced files are moved
/// to the pool's `set-aside` directory.
public final class Doctor {
  private static final Set<String> OWN =
      Set.of(
          PoolFile.FILE_NAME,
          Rows.FILE_NAME,
          "varve-pool.lock",
          PoolDirectory.LAYERS,
          StateFolder.NAME,
          PoolDirectory.INDEX,
          PoolDirectory.CHECKSUMS,
          PoolDirectory.FIRMWARE,
          PoolDirectory.WORK,
          RenameMarkers.FOLDER,
          RefusedLayers.FOLDER,
          PoolDirectory.RECEIVING,
          PoolDirectory.RESTORING,
          PoolDirectory.SAVES,
          RetainedLayers.FOLDER,
          SetAside.FOLDER);

  private final Context context;
  private final Journal journal;
  private final Resolver resolver;
  private final VmConnector connector;
  private final Compaction compaction;
  private final Rescan rescan;
  private final PoolDirectory poolDir;
  private final DoctorSpec spec;
  private final Findings found;

  public Doctor(
      Context context,
      Journal journal,
      Resolver resolver,
      VmConnector connector,
      Compaction compaction,
      Rescan rescan,
      PoolDirectory poolDir,
      DoctorSpec spec) {
    this.context = context;
    this.journal = journal;
    this.resolver = resolver;
    this.connector = connector;
    this.compaction = compaction;
    this.rescan = rescan;
    this.poolDir = poolDir;
    this.spec = spec;
    this.found = new Findings(spec.fix());
  }

  public DoctorReport run() throws IOException {
    if (lostPoolFile()
        && !found.mend(
            Kind.POOL_FILE,
            poolDir.root().resolve(PoolFile.FILE_NAME),
            "it is missing, and the directory is not a pool without it",
            "recreate it",
            this::writePoolFile)) {
      return new DoctorReport(poolDir.row().name(), 0, List.copyOf(found.all()));
    }
    poolDir.requirePresent();
    VarveException damage = context.rows().damage(poolDir);
    if (damage != null
        && !found.mend(
            Kind.BOOKS,
            poolDir.root().resolve(Rows.FILE_NAME),
            damage.reason(),
            "rebuild it from the pool's files",
            this::rebuildLog)) {
      return new DoctorReport(poolDir.row().name(), 0, List.copyOf(found.all()));
    }
    if (!deviceName()) {
      return new DoctorReport(poolDir.row().name(), 0, List.copyOf(found.all()));
    }
    int layers;
    List<Findings.Finding> behind;
    PoolLocks locks = context.locks();
    if (spec.fix()) {
      journalBeforeLocking();
    }
    try (PoolLocks.Held _ =
        spec.fix() ? locks.wholePool(poolDir) : locks.wholePoolToLook(poolDir)) {
      journal();
      SetAside aside = new SetAside(poolDir);
      LayerDoctor files = new LayerDoctor(context, poolDir, spec, found, aside);
      files.run();
      layers = files.looked();
      if (poolDir.virtual()) {
        strayFiles(aside);
        if (spec.fix()) {
          locks.tidyWorkFolders(poolDir);
        }
        index(files);
        retainedLayers();
        LeftSnapshots.look(context, poolDir, found);
      }
      behind = new CatalogDoctor(context, poolDir, found).behind(files);
    }
    // Outside of the pool's lock, which a rescan takes for itself.
    found.mendAll(
        behind,
        "rescan the pool, which rebuilds the metadata from the files",
        () -> rescan.runAll(poolDir));
    new ExposureDoctor(context, resolver, connector, poolDir, found).run(spec.fix());
    depth();
    checksums();
    AttachmentDoctor.run(context, poolDir, found);
    new VmDoctor(context, resolver, connector, poolDir, found).run();
    return new DoctorReport(poolDir.row().name(), layers, List.copyOf(found.all()));
  }

  private void rebuildLog() throws IOException {
    try {
      rescan.run(poolDir);
    } catch (DamagedException e) {
      // The log has been rebuilt, and the comparison with the files reports the refused disks.
      if (e.code() != ProblemCode.MIXED_FILES) {
        throw e;
      }
    }
  }

  /// Returns false if the device is another volume, which must not be repaired.
  private boolean deviceName() throws IOException {
    boolean other = DevicePools.isOtherVolume(context, poolDir);
    if (other || DevicePools.isUnconfirmed(context, poolDir)) {
      found.report(
          Kind.DEVICE_NAME,
          poolDir.root(),
          other ? DevicePools.otherVolume(poolDir) : DevicePools.unconfirmed(poolDir),
          DevicePools.cure(context, poolDir));
    }
    return !other;
  }

  /// True if the pool file is missing but layers exist, which rules out an empty mount point.
  private boolean lostPoolFile() throws IOException {
    if (!poolDir.virtual() || PoolFile.isIn(poolDir.root())) {
      return false;
    }
    for (LayerRow row : context.read(tx -> tx.layersOfPool(poolDir.row().id()))) {
      if (LayerFiles.isLayer(poolDir.file(row), row.id())) {
        return true;
      }
    }
    return false;
  }

  /// Recreates the pool file. Its subcluster setting is inferred from the layers.
  private void writePoolFile() throws IOException {
    boolean extended = false;
    for (LayerRow row : context.read(tx -> tx.layersOfPool(poolDir.row().id()))) {
      if (!extended && Files.exists(poolDir.file(row))) {
        try (Qcow2Layer layer = LayerFiles.openToInspect(poolDir.file(row))) {
          extended = layer.info().extendedL2();
        }
      }
    }
    PoolFile file =
        new PoolFile(poolDir.row().id(), poolDir.row().name(), extended)
            .withCluster(
                context
                    .read(tx -> ClusterRow.of(tx, poolDir.row().id()))
                    .map(ClusterRow::cluster)
                    .orElse(null))
            .withBooks(context.rows().hadLog(poolDir));
    context
        .locks()
        .withAnyFence(
            poolDir,
            fence -> fence.write(poolDir.root().resolve(PoolFile.FILE_NAME), file.bytes()));
  }

  /// A deep examination verifies the checksums that exist. It computes no new ones.
  private void checksums() throws IOException {
    if (!poolDir.virtual()) {
      return;
    }
    String pool = poolDir.row().name();
    if (spec.deep()) {
      for (String skipped :
          new ScrubPass(context, connector.writers(), poolDir, ScrubSpec.of(pool)).verify()) {
        found.report(Kind.UNREADABLE, null, skipped, "Try again later: varve scrub " + pool + ".");
      }
    }
    for (Damage damage : new KnownDamage(context).all(poolDir)) {
      found.report(
          Kind.CHECKSUM,
          damage.file(),
          damage.modified() ? damage.describe("it") : damage.summary(),
          damage.fix(pool));
    }
  }

  private void depth() {
    List<DeepDisk> disks = context.read(tx -> compaction.deep(tx, poolDir));
    for (DeepDisk disk : disks) {
      found.report(
          Kind.DEEP_CHAIN,
          null,
          "disk %s has %d layers, more than the pool's limit of %d: %s, %s shared"
              .formatted(
                  disk.disk(),
                  disk.depth(),
                  poolDir.row().compaction().softDepth(),
                  Count.of(disk.snapshots(), "snapshot"),
                  Count.of(disk.shared(), "layer")),
          "Delete snapshots that are not needed, or allow more layers: varve pool set "
              + poolDir.row().name()
              + " --compact-depth N.");
    }
  }

  private void journal() {
    List<IntentRow> rows = context.read(tx -> tx.intents(poolDir.row().id()));
    for (IntentRow row : rows) {
      if (!spec.fix() || !journal.locksOtherFamilies(row)) {
        recover(row);
      }
    }
  }

  /// Recovers the operations that cannot be recovered under the pool's lock. Skips running ones.
  private void journalBeforeLocking() throws IOException {
    for (IntentRow row : context.read(tx -> tx.intents(poolDir.row().id()))) {
      if (journal.locksOtherFamilies(row)) {
        try (PoolLocks.Held held = context.locks().tryExclusive(poolDir, row.family())) {
          if (held != null) {
            recover(row);
          }
        }
      }
    }
  }

  private void recover(IntentRow row) {
    found.mend(
        Kind.JOURNAL,
        null,
        "operation " + row.verb() + " was interrupted",
        "complete it or roll it back",
        () -> journal.recover(poolDir, row));
  }

  /// Reports unexpected files in the pool's root directory.
  private void strayFiles(SetAside aside) throws IOException {
    for (Path file : LayerFiles.list(poolDir.root())) {
      String name = String.valueOf(file.getFileName());
      if (name.equals(PoolFile.FILE_NAME + PoolDirectory.UNFINISHED)) {
        found.mend(
            Kind.UNFINISHED,
            file,
            "it is incomplete",
            "move it to " + SetAside.FOLDER,
            () -> aside.take(file));
      } else if (!OWN.contains(name)
          && !name.equals("lost+found")
          && !name.equals(MountPoints.KEEP)) {
        found.report(Kind.STRAY_FILE, file, "Varve did not create it", "Move it out of the pool.");
      }
    }
  }

  /// A file that is kept for its readers is no problem, but explains used space.
  private void retainedLayers() throws IOException {
    for (Path file : RetainedLayers.list(poolDir)) {
      if (RetainedLayers.isUnread(file)) {
        found.mend(
            Kind.UNREAD,
            file,
            "it was kept for a reader that has closed it",
            "delete it",
            () -> Fence.current(poolDir).delete(file));
      } else {
        context.config().progress().warning(file + " is kept until no host reads it");
      }
    }
  }

  /// Finds stale chain indexes. They can be rebuilt, so the repair deletes them.
  private void index(LayerDoctor files) throws IOException {
    Set<UUID> families =
        context.read(tx -> {
          Set<UUID> known = new HashSet<>(files.found().keySet());
          tx.layersOfPool(poolDir.row().id()).forEach(layer -> known.add(layer.family()));
          return known;
        });
    Path folder = poolDir.root().resolve(PoolDirectory.INDEX);
    if (!Files.isDirectory(folder)) {
      return;
    }
    for (Path file : LayerFiles.list(folder)) {
      String name = String.valueOf(file.getFileName());
      boolean ours = ChainIndexes.isOf(file, families);
      if (!ours || name.endsWith(PoolDirectory.UNFINISHED)) {
        found.mend(
            Kind.STALE_INDEX,
            file,
            ours ? "it is incomplete" : "it is a chain index of layers that no longer exist",
            "delete it; chain indexes are rebuilt from the layers",
            () -> Fence.current(poolDir).delete(file));
      }
    }
  }
}
