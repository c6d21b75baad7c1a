// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.doctor;

import io.varve.engine.AlreadyExistsException;
import io.varve.engine.InvalidRequestException;
import io.varve.engine.Names;
import io.varve.engine.ProblemCode;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.CatalogConflictException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.HoldRow;
import io.varve.engine.catalog.IntentRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.disk.RenameDisk;
import io.varve.engine.internal.journal.Journal;
import io.varve.engine.internal.merge.MergeJob;
import io.varve.engine.internal.pool.ChainIndexes;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.pool.PoolFile;
import io.varve.engine.internal.pool.PoolLocks;
import io.varve.engine.internal.pool.PoolSite;
import io.varve.engine.internal.pool.Problems;
import io.varve.engine.internal.pool.Rows;
import io.varve.engine.internal.tree.ComputeSnapshots;
import io.varve.engine.internal.tree.DevicePools;
import io.varve.engine.model.DiskIo;
import io.varve.engine.model.PoolKind;
import io.varve.engine.model.QuorumProfile;
import io.varve.engine.model.RescanReport;
import io.varve.engine.model.RescanSpec;
import io.varve.engine.model.SnapshotKind;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;

/// Rebuilds a pool's metadata from its files, under the pool's lock. Data that the files do not
/// record, such as I/O counters and the parents of compute snapshots, is kept for existing disks.
public record Rescan(Context context, Journal journal, RenameDisk rename) {

  /// Rescans the pool in a directory. It may be new to the catalog, or have moved.
  public RescanReport folder(Path folder) throws IOException {
    if (DevicePools.isDevice(folder)) {
      return run(DevicePools.reconnect(context, folder));
    }
    Set<UUID> known =
        context.read(CatalogTx::pools).stream().map(PoolRow::id).collect(Collectors.toSet());
    PoolSite site = add(folder);

    VarveException refusal = context.rows().hostRefusal(site);
    if (refusal == null || known.contains(site.row().id())) {
      return runUnlessReadOnly(site);
    }
    context.warn("the pool was added without a scan, and this host can only read it", refusal);
    return recorded(site);
  }

  /// A backup disk is often mounted read-only. An intact log describes its pool without a scan.
  private RescanReport runUnlessReadOnly(PoolSite site) throws IOException {
    try {
      return run(site);
    } catch (IOException | VarveException e) {
      boolean readOnlyMount =
          Problems.of(e).reason().matches("(?s).*(EROFS|Read-only file system).*");
      if (!readOnlyMount || !context.rows().hadLog(site) || context.rows().damage(site) != null) {
        throw e;
      }
      context
          .config()
          .progress()
          .warning("the pool was added without a scan, because its file system is read-only");
      return recorded(site);
    }
  }

  private RescanReport recorded(PoolSite site) {
    UUID pool = site.row().id();
    return context.read(tx ->
        new RescanReport(
            site.row().name(),
            tx.disksOfPool(pool).size(),
            tx.countSnapshots(pool),
            tx.layersOfPool(pool).size(),
            List.of()));
  }

  /// Adds the pool in this folder to the catalog, or records its new path. Reads no layer.
  public PoolSite add(Path folder) throws IOException {
    Path real = folder.toRealPath();
    if (!PoolFile.isIn(real)) {
      throw noPool(real);
    }
    PoolFile file = PoolFile.read(real);
    Optional<PoolRow> known = context.read(tx -> tx.pool(file.id()));
    if (known.isPresent() && !known.get().path().equals(real.toString())) {
      requireMoved(known.get(), real);
    }
    return new PoolSite(context.read(tx -> adopt(tx, file, real.toString())));
  }

  /// An external pool has no pool file, and must be rescanned by name.
  private VarveException noPool(Path folder) throws IOException {
    List<PoolRow> pools = context.read(CatalogTx::pools);
    for (PoolRow pool : pools) {
      if (pool.path().equals(folder.toString())) {
        return new InvalidRequestException(
            ProblemCode.INVALID_REQUEST,
            folder + " is pool '" + pool.name() + "', on external storage",
            "Give the pool's name instead of its directory: varve pool rescan "
                + pool.name()
                + ".");
      }
    }
    String name = String.valueOf(folder.getFileName());
    boolean free = Names.isValid(name) && pools.stream().noneMatch(it -> it.name().equals(name));
    String create = "varve pool create " + (free ? name : "NAME") + " " + ShellWord.of(folder);
    return new InvalidRequestException(
        ProblemCode.INVALID_REQUEST,
        folder + " contains no " + PoolFile.FILE_NAME + ", so it is not a pool on virtual storage",
        holdsImages(folder)
            ? "Create an external pool for the images there, and rescan it by name: "
                + create
                + " --kind external."
            : "Create a pool there: " + create + ".");
  }

  private static boolean holdsImages(Path folder) throws IOException {
    if (!Files.isDirectory(folder)) {
      return true;
    }
    try (DirectoryStream<Path> images = Files.newDirectoryStream(folder, "*.qcow2")) {
      return images.iterator().hasNext();
    }
  }

  private static PoolRow adopt(CatalogTx tx, PoolFile file, String path) {
    Optional<PoolRow> known = tx.pool(file.id());
    if (known.isPresent()) {
      if (!known.get().path().equals(path)) {

        tx.update(known.get().withPath(path));
      }
      return tx.pool(file.id()).orElseThrow();
    }
    if (tx.pool(file.name()).isPresent()) {
      throw new AlreadyExistsException(
          ProblemCode.POOL_EXISTS,
          "the catalog has another pool '" + file.name() + "'",
          "Forget that one first (varve pool forget "
              + file.name()
              + "), or use another catalog (--home).");
    }
    tx.insert(new PoolRow(file.id(), file.name(), path, PoolKind.VIRTUAL, QuorumProfile.QUORUM, 0));
    return tx.pool(file.id()).orElseThrow();
  }

  /// Refuses a pool that still exists at its old path. Only the user knows which copy the VMs use.
  private static void requireMoved(PoolRow known, Path path) throws IOException {
    Path before = Path.of(known.path());
    if (PoolFile.isIn(before) && PoolFile.read(before).id().equals(known.id())) {
      throw new AlreadyExistsException(
          ProblemCode.POOL_EXISTS,
          "%s is a copy of pool '%s', which still exists at %s"
              .formatted(path, known.name(), known.path()),
          "Use the copy with a separate home (--home), or forget pool '"
              + known.name()
              + "' first and rescan the copy.");
    }
  }

  public RescanReport run(PoolSite site) throws IOException {
    return run(site, RescanSpec.REFUSE);
  }

  /// @throws io.varve.engine.DamagedException if a disk has files of different ages that `spec`
  ///   does not resolve, after the other families have been rescanned
  public RescanReport run(PoolSite site, RescanSpec spec) throws IOException {
    if (!site.virtual() && !spec.equals(RescanSpec.REFUSE)) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_REQUEST,
          "pool '" + site.row().name() + "' is on external storage, where a disk is one file",
          "Rescan it without choices: varve pool rescan " + site.row().name() + ".");
    }
    return run(site, spec, new LeftAlone(site));
  }

  /// Like [#run(PoolSite)], but treats a skipped disk as an error.
  ///
  /// @throws VarveException the reason for skipping it, after the other disks have been rescanned
  void runAll(PoolSite site) throws IOException {
    LeftAlone left = new LeftAlone(site);
    run(site, RescanSpec.REFUSE, left);
    left.requireNone();
  }

  private RescanReport run(PoolSite site, RescanSpec spec, LeftAlone left) throws IOException {
    site.requirePresent();
    Rows rows = context.rows();
    if (!rows.isMigrated(site) && rows.damage(site) != null) {
      // The migration needs a readable log, and cannot run under the pool's lock.
      try (PoolLocks.Held held = context.locks().wholePool(site)) {
        renewIfDamaged(site, held);
      }
    }
    rows.requireWritable(site);
    if (!Files.isSymbolicLink(site.root())) {
      // Behind a kernel name, other content is more likely another volume than a replaced disk.
      DevicePools.requireOwnVolume(context, site);
    }
    if (context.rows().damage(site) == null) {
      // These recoveries may lock another family, which is impossible under the pool's lock.
      journal.recoverUnborn(site);
    }
    try (PoolLocks.Held held = context.locks().wholePool(site)) {
      renewIfDamaged(site, held);
      List<String> failed = recover(site, left);
      List<Path> undone = HalfMerges.undo(site);
      PoolScan scan = PoolScan.of(site, registered(site));
      undone.forEach(file ->
          scan.found(
              file,
              "a merge into it was interrupted before its last step",
              "Nothing is lost. To merge again: varve pool collect " + site.row().name() + "."));
      failed.forEach(why ->
          scan.found(
              site.folder(),
              "an interrupted operation could not be completed: " + why,
              "The metadata was rebuilt from the files."));
      left.takeOutOf(scan);
      if (!site.virtual()) {
        context.read(scan::withoutCopies);
        return finish(site, list(site, scan, left));
      }
      MixedFiles mixed = MixedFiles.of(context, site, scan.layers(), spec);
      left.addRefused(mixed, scan);
      MixedFileRepair repair = new MixedFileRepair(context, site, scan, mixed);
      repair.run();
      HalfPromotes.finish(scan);
      context.write(tx -> MissingLayers.addTo(scan, tx, site, left));
      repair.rememberDropped(left);
      RescanReport report = list(site, scan, left);
      repair.releaseListed();
      VarveException refusal = mixed.refusal();
      if (refusal == null) {
        return finish(site, report);
      }
      for (RescanReport.Finding each : report.findings()) {
        context
            .config()
            .progress()
            .warning(each.file() + ": " + each.problem() + ". " + each.cure());
      }
      throw refusal;
    }
  }

  /// Replaces the metadata with what the scan has found.
  private RescanReport list(PoolSite site, PoolScan scan, LeftAlone left) {
    List<String> warnings = context.read(tx -> MissingLayers.warnings(scan, tx, site, left));
    FoundDisks disks = FoundDisks.of(scan, context, left.diskNames());
    RescanReport report = context.read(tx -> rebuild(tx, site, scan, disks, left));
    warnings.forEach(context.config().progress()::warning);
    Set<UUID> families = new HashSet<>(left.families());
    disks.layers(site.row().id()).forEach(layer -> families.add(layer.family()));
    ChainIndexes.keepOnly(site, families);
    return report;
  }

  private RescanReport finish(PoolSite site, RescanReport report) throws IOException {
    rename.settle(site, null);
    context.rows().rescanned(site);
    return report;
  }

  private void renewIfDamaged(PoolSite site, PoolLocks.Held pool) throws IOException {
    if (context.rows().damage(site) != null) {
      context.rows().renew(site, pool.fence());
    }
  }

  private List<Path> registered(PoolSite site) {
    return site.virtual()
        ? List.of()
        : context.read(tx -> tx.layersOfPool(site.row().id())).stream().map(site::file).toList();
  }

  /// Recovers interrupted operations. Returns the failures that the scan must resolve from the
  /// files.
  private List<String> recover(PoolSite site, LeftAlone left) throws IOException {
    List<String> failed = new ArrayList<>();
    List<IntentRow> rows = context.read(tx -> tx.intents(site.row().id()));
    for (IntentRow row : rows) {
      try {
        journal.recover(site, row);
      } catch (IOException | VarveException | CatalogConflictException e) {
        if (LeftAlone.isAlive(site, row, e)) {
          VarveException why = Problems.of(e);
          context.write(tx -> left.add(tx, row, why));
        } else {
          failed.add(row.verb() + ": " + e.getMessage());
        }
      }
    }
    return failed;
  }

  private RescanReport rebuild(
      CatalogTx tx, PoolSite site, PoolScan scan, FoundDisks found, LeftAlone left) {
    UUID pool = site.row().id();
    Map<UUID, DiskIo> counters = new HashMap<>();
    Map<UUID, List<SnapshotRow>> knownCompute = new HashMap<>();
    Map<UUID, DiskRow> knownDisks = new HashMap<>();
    Map<UUID, HoldRow> knownHolds = holdsOfPool(tx, pool);
    for (DiskRow disk : tx.disksOfPool(pool)) {
      if (left.holds(disk.family())) {
        continue;
      }
      counters.put(disk.id(), tx.diskIo(disk.id()));
      knownDisks.put(disk.id(), disk);
      knownCompute.put(
          disk.id(),
          tx.snapshots(disk.id()).stream().filter(s -> s.kind() == SnapshotKind.COMPUTE).toList());
      tx.deleteDisk(disk.id());
    }
    tx.layersOfPool(pool).stream()
        .filter(layer -> !left.holds(layer.family()))
        .forEach(layer -> tx.deleteLayer(layer.id()));
    tx.intents(pool).stream()
        .filter(intent -> !left.holds(intent.family()))
        .forEach(intent -> tx.deleteIntent(intent.id()));
    for (FoundDisks.Disk disk : found.disks()) {
      DiskRow row = disk.row(pool, knownDisks.get(disk.id()));
      tx.insert(row);
      disk.snapshots().forEach(tx::insert);
      ComputeSnapshots.rows(disk.compute(), knownCompute.getOrDefault(disk.id(), List.of()), row)
          .forEach(tx::insert);
      tx.addDiskIo(disk.id(), counters.getOrDefault(disk.id(), DiskIo.NONE));
    }
    for (LayerRow layer : found.layers(pool)) {
      tx.insert(layer);
    }
    found.deleted().forEach(tx::insert);
    MergeJob.forgetProgress(tx, pool);
    restoreHolds(tx, scan, knownHolds, context.now());
    return new RescanReport(
        site.row().name(),
        found.disks().size(),
        tx.countSnapshots(pool),
        found.layers(pool).size(),
        List.copyOf(scan.findings()));
  }

  /// The recorded holds of a pool, by snapshot.
  private static Map<UUID, HoldRow> holdsOfPool(CatalogTx tx, UUID pool) {
    Map<UUID, HoldRow> holds = new HashMap<>();
    tx.disksOfPool(pool)
        .forEach(disk ->
            tx.snapshots(disk.id())
                .forEach(row -> tx.hold(row.id()).ifPresent(hold -> holds.put(row.id(), hold))));
    return holds;
  }

  /// Restores the holds that the headers record, with their previous holders and reasons.
  private static void restoreHolds(
      CatalogTx tx, PoolScan scan, Map<UUID, HoldRow> known, long now) {
    for (FoundLayer layer : scan.layers().values()) {
      VarveIdentity own = layer.identity();
      SnapshotRow row = own.held() ? tx.snapshotOfLayer(layer.id()).orElse(null) : null;
      if (row != null) {
        HoldRow before = known.get(row.id());
        tx.insert(before == null ? new HoldRow(row.id(), "", "", now) : before);
      }
    }
  }
}
