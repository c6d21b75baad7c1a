// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.doctor;

import io.varve.engine.AlreadyExistsException;
import io.varve.engine.InvalidRequestException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.CatalogConflictException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.HoldRow;
import io.varve.engine.catalog.IntentRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.file.RepositoryFolder;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.disk.core.RenameDisk;
import io.varve.engine.internal.disk.merge.MergeJob;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.pool.ChainIndexes;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolFile;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.pool.Rows;
import io.varve.engine.internal.store.tree.ComputeSnapshots;
import io.varve.engine.internal.store.tree.DevicePools;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.DiskIo;
import io.varve.engine.model.PoolKind;
import io.varve.engine.model.QuorumProfile;
import io.varve.engine.model.RescanReport;
import io.varve.engine.model.RescanSpec;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.text.Names;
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
    PoolDirectory poolDir = add(folder);

    VarveException refusal = context.rows().hostRefusal(poolDir);
    if (refusal == null || known.contains(poolDir.row().id())) {
      return runUnlessReadOnly(poolDir);
    }
    context.warn("the pool was added without a scan, and this host can only read it", refusal);
    return recorded(poolDir);
  }

  /// A backup disk is often mounted read-only. An intact log describes its pool without a scan.
  private RescanReport runUnlessReadOnly(PoolDirectory poolDir) throws IOException {
    try {
      return run(poolDir);
    } catch (IOException | VarveException e) {
      boolean readOnlyMount =
          Problems.of(e).reason().matches("(?s).*(EROFS|Read-only file system).*");
      if (!readOnlyMount
          || !context.rows().hadLog(poolDir)
          || context.rows().damage(poolDir) != null) {
        throw e;
      }
      context
          .config()
          .progress()
          .warning("the pool was added without a scan, because its file system is read-only");
      return recorded(poolDir);
    }
  }

  private RescanReport recorded(PoolDirectory poolDir) {
    UUID pool = poolDir.row().id();
    return context.read(tx ->
        new RescanReport(
            poolDir.row().name(),
            tx.disksOfPool(pool).size(),
            tx.countSnapshots(pool),
            tx.layersOfPool(pool).size(),
            List.of()));
  }

  /// Adds the pool in this folder to the catalog, or records its new path. Reads no layer.
  public PoolDirectory add(Path folder) throws IOException {
    Path real = folder.toRealPath();
    if (!PoolFile.isIn(real)) {
      throw noPool(real);
    }
    PoolFile file = PoolFile.read(real);
    Optional<PoolRow> known = context.read(tx -> tx.pool(file.id()));
    if (known.isPresent() && !known.get().path().equals(real.toString())) {
      requireMoved(known.get(), real);
    }
    return new PoolDirectory(context.read(tx -> adopt(tx, file, real.toString())));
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
        RepositoryFolder.isAt(folder)
            ? RepositoryFolder.advice(folder)
            : holdsImages(folder)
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

  public RescanReport run(PoolDirectory poolDir) throws IOException {
    return run(poolDir, RescanSpec.REFUSE);
  }

  /// @throws io.varve.engine.DamagedException if a disk has files of different ages that `spec`
  ///   does not resolve, after the other families have been rescanned
  public RescanReport run(PoolDirectory poolDir, RescanSpec spec) throws IOException {
    if (!poolDir.virtual() && !spec.equals(RescanSpec.REFUSE)) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_REQUEST,
          "pool '" + poolDir.row().name() + "' is on external storage, where a disk is one file",
          "Rescan it without choices: varve pool rescan " + poolDir.row().name() + ".");
    }
    requireNotRewritten(poolDir);
    return run(poolDir, spec, new LeftAlone(poolDir));
  }

  /// A rescan would drop such a layer, and with it the VM's disk.
  private void requireNotRewritten(PoolDirectory poolDir) throws IOException {
    if (!poolDir.virtual() || context.rows().damage(poolDir) != null) {
      return;
    }
    VmCatalog vms = new VmCatalog(context);
    if (vms.all().stream().noneMatch(RegisteredVm::hasDefinition)) {
      return;
    }
    for (DiskRow row : context.read(tx -> tx.disksOfPool(poolDir.row().id()))) {
      for (RegisteredVm vm : vms.having(List.of(row.id()))) {
        if (vm.hasDefinition()
            && !vm.isServed()
            && vm.drifts(context).isRewritten(new ResolvedDisk(poolDir, row))) {
          throw new RefusedException(
              ProblemCode.VM_REFUSED,
              "another program has changed the backing chain of VM '%s', and a rescan would drop its disk"
                  .formatted(vm.name()),
              "First run: varve vm take-in %s. If the VM no longer exists: varve vm remove %1$s"
                  .formatted(vm.name()));
        }
      }
    }
  }

  /// Like [#run(PoolDirectory)], but treats a skipped disk as an error.
  ///
  /// @throws VarveException the reason for skipping it, after the other disks have been rescanned
  void runAll(PoolDirectory poolDir) throws IOException {
    LeftAlone left = new LeftAlone(poolDir);
    run(poolDir, RescanSpec.REFUSE, left);
    left.requireNone();
  }

  private RescanReport run(PoolDirectory poolDir, RescanSpec spec, LeftAlone left)
      throws IOException {
    poolDir.requirePresent();
    Rows rows = context.rows();
    if (!rows.isMigrated(poolDir) && rows.damage(poolDir) != null) {
      // The migration needs a readable log, and cannot run under the pool's lock.
      try (PoolLocks.Held held = context.locks().wholePool(poolDir)) {
        renewIfDamaged(poolDir, held);
      }
    }
    rows.requireWritable(poolDir);
    if (!Files.isSymbolicLink(poolDir.root())) {
      // Behind a kernel name, other content is more likely another volume than a replaced disk.
      DevicePools.requireOwnVolume(context, poolDir);
    }
    if (context.rows().damage(poolDir) == null) {
      // These recoveries may lock another family, which is impossible under the pool's lock.
      journal.recoverUnborn(poolDir);
    }
    try (PoolLocks.Held held = context.locks().wholePool(poolDir)) {
      renewIfDamaged(poolDir, held);
      List<String> failed = recover(poolDir, left);
      List<Path> undone = HalfMerges.undo(poolDir);
      PoolScan scan = PoolScan.of(poolDir, registered(poolDir));
      undone.forEach(file ->
          scan.found(
              file,
              "a merge into it was interrupted before its last step",
              "Nothing is lost. To merge again: varve pool collect " + poolDir.row().name() + "."));
      failed.forEach(why ->
          scan.found(
              poolDir.folder(),
              "an interrupted operation could not be completed: " + why,
              "The metadata was rebuilt from the files."));
      left.takeOutOf(scan);
      if (!poolDir.virtual()) {
        context.read(scan::withoutCopies);
        return finish(poolDir, list(poolDir, scan, left));
      }
      MixedFiles mixed = MixedFiles.of(context, poolDir, scan.layers(), spec);
      left.addRefused(mixed, scan);
      MixedFileRepair repair = new MixedFileRepair(context, poolDir, scan, mixed);
      repair.run();
      HalfPromotes.finish(scan);
      context.write(tx -> MissingLayers.addTo(scan, tx, poolDir, left));
      repair.rememberDropped(left);
      RescanReport report = list(poolDir, scan, left);
      repair.releaseListed();
      VarveException refusal = mixed.refusal();
      if (refusal == null) {
        return finish(poolDir, report);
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
  private RescanReport list(PoolDirectory poolDir, PoolScan scan, LeftAlone left) {
    List<String> warnings = context.read(tx -> MissingLayers.warnings(scan, tx, poolDir, left));
    FoundDisks disks = FoundDisks.of(scan, context, left.diskNames());
    RescanReport report = context.read(tx -> rebuild(tx, poolDir, scan, disks, left));
    warnings.forEach(context.config().progress()::warning);
    Set<UUID> families = new HashSet<>(left.families());
    disks.layers(poolDir.row().id()).forEach(layer -> families.add(layer.family()));
    ChainIndexes.keepOnly(poolDir, families);
    return report;
  }

  private RescanReport finish(PoolDirectory poolDir, RescanReport report) throws IOException {
    rename.settle(poolDir, null);
    context.rows().rescanned(poolDir);
    return report;
  }

  private void renewIfDamaged(PoolDirectory poolDir, PoolLocks.Held pool) throws IOException {
    if (context.rows().damage(poolDir) != null) {
      context.rows().renew(poolDir, pool.fence());
    }
  }

  private List<Path> registered(PoolDirectory poolDir) {
    return poolDir.virtual()
        ? List.of()
        : context.read(tx -> tx.layersOfPool(poolDir.row().id())).stream()
            .map(poolDir::file)
            .toList();
  }

  /// Recovers interrupted operations. Returns the failures that the scan must resolve from the
  /// files.
  private List<String> recover(PoolDirectory poolDir, LeftAlone left) throws IOException {
    List<String> failed = new ArrayList<>();
    List<IntentRow> rows = context.read(tx -> tx.intents(poolDir.row().id()));
    for (IntentRow row : rows) {
      try {
        journal.recover(poolDir, row);
      } catch (IOException | VarveException | CatalogConflictException e) {
        if (LeftAlone.isAlive(poolDir, row, e)) {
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
      CatalogTx tx, PoolDirectory poolDir, PoolScan scan, FoundDisks found, LeftAlone left) {
    UUID pool = poolDir.row().id();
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
        poolDir.row().name(),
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
