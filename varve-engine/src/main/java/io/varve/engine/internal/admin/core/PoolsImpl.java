// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.core;

import io.varve.engine.AlreadyExistsException;
import io.varve.engine.BusyException;
import io.varve.engine.InvalidRequestException;
import io.varve.engine.NotFoundException;
import io.varve.engine.Pools;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.IntentRow;
import io.varve.engine.catalog.JobRow;
import io.varve.engine.catalog.MemberRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.file.MountPoints;
import io.varve.engine.file.TraversableDirectory;
import io.varve.engine.internal.access.job.JobRunner;
import io.varve.engine.internal.admin.doctor.Rescan;
import io.varve.engine.internal.disk.core.RenameDisk;
import io.varve.engine.internal.disk.merge.Compaction;
import io.varve.engine.internal.disk.merge.Reaper;
import io.varve.engine.internal.disk.snapshot.SnapshotTrash;
import io.varve.engine.internal.disk.snapshot.UndoSnapshots;
import io.varve.engine.internal.disk.space.HeldAccounts;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.lifecycle.ReplicaRow;
import io.varve.engine.internal.store.metadata.ClusterRow;
import io.varve.engine.internal.store.metadata.HostRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Ownership;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolFile;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.pool.ReadRate;
import io.varve.engine.internal.store.tree.DevicePools;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.PoolViews;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.internal.vm.refresh.StaleChains;
import io.varve.engine.model.CollectOutcome;
import io.varve.engine.model.CompactionPlan;
import io.varve.engine.model.CompactionPolicy;
import io.varve.engine.model.DeleteOutcome;
import io.varve.engine.model.HeldOpen;
import io.varve.engine.model.JobState;
import io.varve.engine.model.NodeRole;
import io.varve.engine.model.PoolKind;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.PoolView;
import io.varve.engine.model.QuorumProfile;
import io.varve.engine.model.RescanReport;
import io.varve.engine.model.RescanSpec;
import io.varve.engine.model.StoreReserve;
import io.varve.engine.text.Count;
import io.varve.engine.text.Names;
import io.varve.image.storage.internal.Directories;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.UUID;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.UnaryOperator;

/// The operations on pools.
public final class PoolsImpl implements Pools {
  private final Context context;
  private final Journal journal;
  private final Resolver resolver;
  private final Reaper reaper;
  private final RenameDisk rename;
  private final Compaction compaction;
  private final StaleChains staleChains;
  private final JobRunner jobs;
  private final PoolViews views;
  private final Rescan rescan;
  private final ComputeUndoSnapshots computeUndos;

  public PoolsImpl(
      Context context,
      Journal journal,
      Resolver resolver,
      Reaper reaper,
      RenameDisk rename,
      Compaction compaction,
      StaleChains staleChains,
      JobRunner jobs,
      Rescan rescan,
      ComputeUndoSnapshots computeUndos) {
    this.context = context;
    this.journal = journal;
    this.resolver = resolver;
    this.reaper = reaper;
    this.rename = rename;
    this.compaction = compaction;
    this.staleChains = staleChains;
    this.jobs = jobs;
    this.views = new PoolViews(context);
    this.rescan = rescan;
    this.computeUndos = computeUndos;
  }

  @Override
  public PoolView create(PoolSpec spec) {
    Names.check("pool", spec.name());
    return Problems.guard(() -> {
      Path path = spec.path().toAbsolutePath().normalize();
      requireFree(spec.name(), path);
      UUID id = context.newId();
      if (spec.kind() == PoolKind.VIRTUAL) {
        MountPoints.requireMounted(path);
        makeFolder(path);
      } else if (!Files.exists(path)) {
        throw new NotFoundException(
            ProblemCode.FILE_NOT_FOUND,
            "there is no directory or block device " + path,
            "External storage must already exist: mount or attach it first.");
      }
      PoolRow row = new PoolRow(id, spec.name(), real(path), spec.kind(), spec.profile(), 0);
      if (spec.kind() == PoolKind.VIRTUAL) {
        PoolFile file = new PoolFile(id, spec.name(), spec.extendedL2());
        context
            .locks()
            .withAnyFence(
                new PoolDirectory(row),
                fence -> fence.write(path.resolve(PoolFile.FILE_NAME), file.bytes()));
      }
      context.write(tx -> tx.insert(row));
      if (DevicePools.isDevice(path)) {
        DevicePools.confirm(context, row);
      }
      return views.view(row, true);
    });
  }

  private static String real(Path path) throws IOException {
    return DevicePools.storedName(path).toString();
  }

  private void requireFree(String name, Path path) throws IOException {
    String real = Files.exists(path) ? real(path) : path.toString();
    List<PoolRow> pools = context.read(tx -> tx.pools());
    for (PoolRow pool : pools) {
      if (pool.name().equals(name)) {
        throw new AlreadyExistsException(
            ProblemCode.POOL_EXISTS,
            "a pool '" + name + "' already exists, at " + pool.path(),
            "Choose another name.");
      }
      if (pool.kind() == PoolKind.EXTERNAL
          ? DevicePools.isSame(Path.of(real), Path.of(pool.path()))
          : pool.path().equals(real) && !isAbsentDestination(new PoolDirectory(pool))) {
        DevicePools.requireOwnVolume(context, new PoolDirectory(pool));
        throw new AlreadyExistsException(
            ProblemCode.POOL_EXISTS, real + " is pool '" + pool.name() + "' already", "");
      }
    }
    if (PoolFile.isIn(path)) {
      throw new AlreadyExistsException(
          ProblemCode.POOL_EXISTS,
          path + " is already a pool ('" + PoolFile.read(path).name() + "')",
          "Add it to the catalog: varve pool rescan " + ShellWord.of(path) + ".");
    }
  }

  /// Drives with nothing but replicas may take turns at one path.
  private boolean isAbsentDestination(PoolDirectory poolDir) {
    return poolDir.isAbsent()
        && context.read(tx ->
            tx.disksOfPool(poolDir.row().id()).stream()
                .allMatch(disk -> ReplicaRow.of(tx, disk).isPresent()));
  }

  public static void makeFolder(Path path) throws IOException {
    if (Files.exists(path) && !Files.isDirectory(path)) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_REQUEST,
          path + " is not a directory",
          "Virtual storage requires a directory. Use --kind external for a block device.");
    }
    TraversableDirectory.create(path, 0755);
    for (String part : List.of(PoolDirectory.LAYERS, PoolDirectory.INDEX)) {
      Ownership.ensureSubfolder(path.resolve(part));
    }
    PoolLocks.prepare(path);
    Directories.flush(path);
  }

  @Override
  public List<PoolView> list() {
    return Problems.guard(() -> {
      List<PoolView> all = new ArrayList<>();
      List<PoolRow> rows = context.read(tx -> tx.pools());
      for (PoolRow row : rows) {
        all.add(views.view(row, false));
      }
      return all;
    });
  }

  @Override
  public PoolView show(String name) {
    return Problems.guard(() -> views.view(resolver.pool(name).row(), true));
  }

  @Override
  public PoolView addHost(String pool, String host) {
    return addMember(pool, host, MemberRow.Role.HOST);
  }

  @Override
  public PoolView removeHost(String pool, String host) {
    return removeMember(pool, host, MemberRow.Role.HOST);
  }

  @Override
  public PoolView addWitness(String pool, String witness) {
    return addMember(pool, witness, MemberRow.Role.WITNESS);
  }

  @Override
  public PoolView removeWitness(String pool, String witness) {
    return removeMember(pool, witness, MemberRow.Role.WITNESS);
  }

  private PoolView addMember(String pool, String name, MemberRow.Role role) {
    Names.check(role == MemberRow.Role.HOST ? "host" : "witness", name);
    return change(
        pool,
        (tx, row) -> {
          requireDeclaredMembers(tx, row);
          requireOneVote(tx.members(row.id()), name, role);
          tx.addMember(new MemberRow(row.id(), name, role));
        });
  }

  private static void requireDeclaredMembers(CatalogTx tx, PoolRow pool) {
    if (ClusterRow.of(tx, pool.id()).isPresent()) {
      throw new RefusedException(
          ProblemCode.NOT_ALLOWED_HERE,
          "pool '" + pool.name() + "' is shared, so its members are those of the cluster",
          "List them: varve cluster status. To add one, start with: varve cluster token.");
    }
  }

  /// A machine that is host and witness at once would vote twice.
  private static void requireOneVote(List<MemberRow> members, String name, MemberRow.Role role) {
    boolean other = members.stream().anyMatch(m -> m.name().equals(name) && m.role() != role);
    if (other) {
      throw new AlreadyExistsException(
          ProblemCode.INVALID_REQUEST,
          "'" + name + "' is already a member in the other role, and would count twice",
          "Give another machine, or remove this one from its other role first.");
    }
  }

  private PoolView removeMember(String pool, String name, MemberRow.Role role) {
    return change(
        pool,
        (tx, row) -> {
          requireDeclaredMembers(tx, row);
          boolean recorded = role == MemberRow.Role.HOST && HostRow.forget(tx, row.id(), name);
          if (!tx.removeMember(new MemberRow(row.id(), name, role)) && !recorded) {
            throw new NotFoundException(
                ProblemCode.INVALID_REQUEST,
                "pool '"
                    + pool
                    + "' has no "
                    + (role == MemberRow.Role.HOST ? "host" : "witness")
                    + " '"
                    + name
                    + "'",
                "See its members: varve pool show " + pool + ".");
          }
        });
  }

  @Override
  public PoolView setProfile(String pool, QuorumProfile profile) {
    return change(pool, (tx, row) -> tx.update(row.withProfile(profile)));
  }

  @Override
  public PoolView setCompaction(String pool, CompactionPolicy policy) {
    return change(
        pool,
        (tx, row) -> {
          if (row.kind() == PoolKind.EXTERNAL && !policy.isOff()) {
            throw Compaction.external(row.name());
          }
          tx.update(row.withCompaction(policy));
        });
  }

  @Override
  public CompactionPolicy compaction(String pool) {
    return Problems.guard(() -> resolver.pool(pool).row().compaction());
  }

  @Override
  public CompactionPlan compact(String pool, boolean dryRun) {
    return Problems.guard(() -> {
      PoolDirectory poolDir = resolver.pool(pool);
      if (!dryRun) {
        journal.recoverAll(poolDir);
      }
      return compaction.byHand(poolDir, dryRun);
    });
  }

  @Override
  public PoolView setReserve(String pool, StoreReserve reserve) {
    return Problems.guard(() -> {
      PoolDirectory poolDir = resolver.pool(pool);
      if (!poolDir.virtual()) {
        throw new RefusedException(
            ProblemCode.NOT_ALLOWED_HERE,
            "pool '" + pool + "' is external storage, where Varve stores no settings",
            "Set it for each command: VARVE_RESERVE=10G.");
      }
      poolDir.requirePresent();
      StoreReserve own = reserve.equals(StoreReserve.USUAL) ? null : reserve;
      changePoolFile(poolDir, file -> file.withReserve(own));
      return views.view(poolDir.row(), false);
    });
  }

  @Override
  public StoreReserve reserve(String pool) {
    return Problems.guard(() -> {
      PoolDirectory poolDir = resolver.pool(pool);
      StoreReserve own =
          poolDir.virtual() && PoolFile.isIn(poolDir.root())
              ? PoolFile.read(poolDir.root()).reserve()
              : null;
      return own == null ? StoreReserve.USUAL : own;
    });
  }

  @Override
  public PoolView setExtendedL2(String pool, boolean on) {
    return Problems.guard(() -> {
      PoolDirectory poolDir = resolver.pool(pool);
      if (!poolDir.virtual()) {
        throw new RefusedException(
            ProblemCode.NOT_ALLOWED_HERE,
            "pool '" + pool + "' is external storage, where Varve creates no layers",
            "Choose it for each new disk there: varve disk create "
                + pool
                + "/NAME 10G --extended-l2.");
      }
      poolDir.requirePresent();
      changePoolFile(poolDir, file -> file.withExtendedL2(on));
      return views.view(poolDir.row(), false);
    });
  }

  @Override
  public PoolView setAutoRefresh(String pool, boolean on) {
    return Problems.guard(() -> {
      PoolDirectory poolDir = resolver.pool(pool);
      if (!poolDir.virtual()) {
        throw new RefusedException(
            ProblemCode.NOT_ALLOWED_HERE,
            "pool '" + pool + "' is external storage, which has no layers to release",
            "Omit --auto-refresh.");
      }
      poolDir.requirePresent();
      changePoolFile(poolDir, file -> file.withAutoRefresh(on));
      return views.view(poolDir.row(), false);
    });
  }

  @Override
  public boolean autoRefresh(String pool) {
    return Problems.guard(() -> resolver.pool(pool).autoRefresh());
  }

  @Override
  public PoolView setReadRate(String pool, long bytesPerSecond) {
    return Problems.guard(() -> {
      PoolDirectory poolDir = resolver.pool(pool);
      if (bytesPerSecond < 0 || bytesPerSecond > 1L << 50) {
        throw new IllegalArgumentException("a read rate of " + bytesPerSecond + " is out of range");
      }
      if (!poolDir.virtual()) {
        throw new RefusedException(
            ProblemCode.NOT_ALLOWED_HERE,
            "pool '" + pool + "' is external storage, which has no read rate",
            "Omit --read-rate.");
      }
      poolDir.requirePresent();
      changePoolFile(poolDir, file -> file.withReadRate(bytesPerSecond));
      return views.view(poolDir.row(), false);
    });
  }

  @Override
  public long readRate(String pool) {
    return Problems.guard(() -> ReadRate.of(context, resolver.pool(pool)).bytesPerSecond());
  }

  private void changePoolFile(PoolDirectory poolDir, UnaryOperator<PoolFile> change)
      throws IOException {
    context.rows().requireWritable(poolDir);
    context
        .locks()
        .withAnyFence(
            poolDir,
            fence ->
                fence.write(
                    poolDir.root().resolve(PoolFile.FILE_NAME),
                    change.apply(poolDir.requirePoolFile()).bytes()));
  }

  private PoolView change(String pool, BiConsumer<CatalogTx, PoolRow> change) {
    return Problems.guard(() -> {
      Consumer<CatalogTx> work =
          tx -> change.accept(tx, tx.pool(pool).orElseThrow(() -> Resolver.noPool(pool)));
      context.write(work);
      return views.view(resolver.pool(pool).row(), false);
    });
  }

  @Override
  public RescanReport rescan(String pool, RescanSpec spec) {
    return Problems.guard(() -> rescan.run(resolver.pool(pool), spec));
  }

  @Override
  public RescanReport rescan(Path folder) {
    return Problems.guard(() -> rescan.folder(folder));
  }

  @Override
  public PoolView setUndelete(String pool, Duration time) {
    SnapshotTrash.requirePossible(time);
    return change(
        pool,
        (tx, row) -> {
          if (row.kind() == PoolKind.EXTERNAL && !time.isZero()) {
            throw SnapshotTrash.notInside("pool '" + pool + "' is external storage");
          }
          tx.update(row.withUndelete(time.toMillis()));
        });
  }

  @Override
  public CollectOutcome collect(String pool, boolean now) {
    return Problems.guard(() -> {
      PoolDirectory poolDir = resolver.pool(pool);
      poolDir.requirePresent();
      journal.recoverUnborn(poolDir);
      HeldOpen before = new HeldAccounts(context, poolDir).ofPool();
      CollectOutcome all = new CollectOutcome(0, 0, 0, 0, List.of());
      for (UUID family : families(poolDir)) {
        all = sum(all, collect(poolDir, family, now));
      }
      if (now) {
        all = sum(all, computeUndos.deleteAll(poolDir));
      }
      staleChains.refreshPools(List.of(poolDir));
      HeldOpen held = new HeldAccounts(context, poolDir).ofPool();
      long freed = all.freedBytes() + before.bytes() - held.bytes();
      return new CollectOutcome(
          all.removed(), freed, all.movedBytes(), all.kept(), all.notes(), held);
    });
  }

  private CollectOutcome collect(PoolDirectory poolDir, UUID family, boolean all)
      throws IOException {
    Reaper.Collected now;
    List<DeleteOutcome> dropped = new ArrayList<>();
    try (PoolLocks.Held _ = context.locks().exclusive(poolDir, family)) {
      journal.recover(poolDir, family);
      rename.settle(poolDir, family);
      if (all) {
        for (SnapshotRow row : UndoSnapshots.expendable(context, poolDir, family)) {
          String disk = context.read(tx -> Layers.requireDisk(tx, row.disk())).name();
          dropped.add(
              reaper.delete(poolDir, family, List.of(row), List.of(disk + "@" + row.name())));
        }
        reaper.endGraces(poolDir, family, Long.MAX_VALUE);
      }
      now = reaper.collect(poolDir, family, true);
    }
    long freed = now.freedBytes() + dropped.stream().mapToLong(DeleteOutcome::freedBytes).sum();
    long moved = 0;
    List<String> notes = new ArrayList<>(now.notes());
    if (!dropped.isEmpty()) {
      notes.add("deleted %s for undoing a revert".formatted(Count.of(dropped.size(), "snapshot")));
    }
    for (UUID job : now.jobs()) {
      JobRow row = jobs.runOrAwait(job, false);
      freed += row.freedBytes();
      moved += row.doneBytes();
      if (row.state() != JobState.DONE || row.reason() != null) {
        notes.add("%s is left to a job: %s".formatted(row.subject(), reason(row)));
      }
    }
    int kept = countRetired(family);
    return new CollectOutcome(now.removed() + now.kept() - kept, freed, moved, kept, notes);
  }

  private static String reason(JobRow row) {
    String reason = row.reason();
    return reason == null ? "it is " + row.state().name().toLowerCase(Locale.ROOT) : reason;
  }

  private int countRetired(UUID family) {
    return context.read(tx ->
        (int)
            tx.layersOfFamily(family).stream()
                .filter(row -> row.role() == NodeRole.RETIRED)
                .count());
  }

  private List<UUID> families(PoolDirectory poolDir) {
    return context.read(tx ->
        tx.layersOfPool(poolDir.row().id()).stream()
            .map(layer -> layer.family())
            .distinct()
            .toList());
  }

  private static CollectOutcome sum(CollectOutcome a, CollectOutcome b) {
    List<String> notes = new ArrayList<>(a.notes());
    notes.addAll(b.notes());
    return new CollectOutcome(
        a.removed() + b.removed(),
        a.freedBytes() + b.freedBytes(),
        a.movedBytes() + b.movedBytes(),
        a.kept() + b.kept(),
        notes);
  }

  @Override
  public void forget(String pool, boolean withDisks) {
    Problems.guard(() -> {
      PoolDirectory poolDir = resolver.pool(pool);
      try (PoolLocks.Held _ = lockIfThere(poolDir)) {
        context.read(tx -> requireForgettable(tx, poolDir, withDisks));
        if (isThere(poolDir)) {
          recoverOperations(poolDir);
        }
        context.write(tx -> {
          requireForgettable(tx, poolDir, withDisks);
          tx.deletePool(poolDir.row().id());
        });
      }
      return true;
    });
  }

  /// A pool whose directory is missing can still be forgotten.
  private PoolLocks.Held lockIfThere(PoolDirectory poolDir) throws IOException {
    return isThere(poolDir) ? context.locks().wholePool(poolDir) : PoolLocks.nothing();
  }

  private static boolean isThere(PoolDirectory poolDir) {
    return Files.exists(poolDir.folder()) && !poolDir.isAbsent();
  }

  /// Recovers interrupted operations first. They may span other pools, whose recovery depends on
  /// this pool's files.
  private void recoverOperations(PoolDirectory poolDir) {
    List<IntentRow> rows = context.read(tx -> tx.intents(poolDir.row().id()));
    for (IntentRow row : rows) {
      try {
        journal.recover(poolDir, row);
      } catch (IOException | VarveException e) {
        VarveException why = Problems.of(e);
        throw new BusyException(
            ProblemCode.BUSY,
            "an operation in pool '%s' was interrupted and cannot be completed: %s"
                .formatted(poolDir.row().name(), why.reason()),
            why.cure().isEmpty()
                ? "Check the pool: varve doctor " + poolDir.row().name() + "."
                : why.cure(),
            e);
      }
    }
  }

  private static boolean requireForgettable(
      CatalogTx tx, PoolDirectory poolDir, boolean withDisks) {
    List<DiskRow> disks = tx.disksOfPool(poolDir.row().id());
    if (!disks.isEmpty() && !withDisks) {
      throw new RefusedException(
          ProblemCode.POOL_NOT_EMPTY,
          "pool '" + poolDir.row().name() + "' has " + Count.of(disks.size(), "disk"),
          "Add --with-disks to forget them too; their files are kept.");
    }
    return true;
  }
}
