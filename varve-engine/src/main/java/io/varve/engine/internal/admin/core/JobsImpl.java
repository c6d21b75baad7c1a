// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.core;

import io.varve.engine.DiskAddress;
import io.varve.engine.InvalidRequestException;
import io.varve.engine.Jobs;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.JobRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.access.job.JobCollector;
import io.varve.engine.internal.access.job.JobRunner;
import io.varve.engine.internal.disk.merge.Compaction;
import io.varve.engine.internal.disk.merge.DeferredMerges;
import io.varve.engine.internal.disk.merge.JobLayers;
import io.varve.engine.internal.disk.merge.PostponedMerges;
import io.varve.engine.internal.disk.merge.ReclaimJob;
import io.varve.engine.internal.disk.snapshot.SnapshotTrash;
import io.varve.engine.internal.disk.space.HeldAccounts;
import io.varve.engine.internal.disk.space.MergedFiles;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.EngineCall;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.pool.Waits;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.internal.vm.refresh.StaleChains;
import io.varve.engine.model.HeldOpen;
import io.varve.engine.model.JobState;
import io.varve.engine.model.JobView;
import io.varve.engine.model.JobWindow;
import io.varve.engine.view.OwnJobs;
import io.varve.image.storage.ImageUse;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BiConsumer;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/// The operations on jobs.
public final class JobsImpl implements Jobs, OwnJobs {
  private static final int SHORTEST_ID = 4;
  private static final Duration BETWEEN_TRIES = Duration.ofMillis(500);
  private static final Duration DEADLINE_POLL = Duration.ofMillis(50);

  private final Context context;
  private final Resolver resolver;
  private final JobRunner runner;
  private final SnapshotTrash trash;
  private final Compaction compaction;
  private final DeferredMerges staying;
  private final PostponedMerges postponed;
  private final StaleChains chains;

  public JobsImpl(
      Context context,
      Resolver resolver,
      Compaction compaction,
      DeferredMerges staying,
      PostponedMerges postponed,
      StaleChains chains,
      JobRunner runner,
      SnapshotTrash trash) {
    this.context = context;
    this.resolver = resolver;
    this.runner = runner;
    this.trash = trash;
    this.compaction = compaction;
    this.staying = staying;
    this.postponed = postponed;
    this.chains = chains;
  }

  @Override
  public List<JobView> list(@Nullable String pool, boolean ended) {
    return Problems.reading(() -> {
      UUID only = pool == null ? null : resolver.pool(pool).row().id();
      List<JobView> views = new ArrayList<>();
      for (JobRow row : context.read(tx -> tx.jobs())) {
        if ((only == null || row.pool().equals(only)) && (ended || !row.state().ended())) {
          views.add(view(row));
        }
      }
      return views;
    });
  }

  @Override
  public JobView show(String id) {
    return Problems.guard(() -> measured(find(id)));
  }

  @Override
  public JobView run(String id) {
    return Problems.guard(() -> run(find(id).id(), false));
  }

  @Override
  public JobView runNow(UUID job) {
    return Problems.guard(() -> run(job, true));
  }

  private JobView run(UUID job, boolean await) throws IOException {
    Set<UUID> disks = chains.disksOfJobs(List.of(job));
    JobRow row = await ? runner.runOrAwait(job, true) : runner.run(job, true);
    // A compaction waits for VMs that have not reopened their chains.
    if (chains.refresh(disks)
        && row.state() == JobState.WAITING
        && row.kind().equals(ReclaimJob.NAME)) {
      row = await ? runner.runOrAwait(job, true) : runner.run(job, true);
    }
    return measured(row);
  }

  @Override
  public List<JobView> runAll(@Nullable String pool) {
    return runAll(pool, context::warn, false);
  }

  @Override
  public List<JobView> runAll(@Nullable String pool, BiConsumer<String, VarveException> notFreed) {
    return runAll(pool, notFreed, true);
  }

  /// @param unattended retry failed jobs, and pause a guest only if that is due
  private List<JobView> runAll(
      @Nullable String pool, BiConsumer<String, VarveException> notFreed, boolean unattended) {
    return Problems.guard(() -> {
      UUID only = pool == null ? null : resolver.pool(pool).row().id();
      if (pool != null) {
        context.rows().requireResponding(resolver.pool(pool));
      }
      trash.collectDue(only, notFreed);
      staying.queue(layer -> (only == null || layer.pool().equals(only)) && isUnwritten(layer));
      compaction.byPolicy(only);
      List<PoolDirectory> pools =
          context.read(tx -> tx.pools()).stream()
              .filter(each -> only == null || each.id().equals(only))
              .map(PoolDirectory::new)
              .toList();
      Predicate<JobRow> inPools = row -> only == null || row.pool().equals(only);
      pools.forEach(poolDir -> queuePostponed(poolDir, notFreed));
      if (unattended) {
        runner.retryFailed(inPools);
      }
      Set<UUID> jobs = runner.runAll(inPools);
      if (unattended) {
        chains.refreshDue(pools, notFreed);
      } else {
        chains.refreshPools(pools);
      }
      return views(jobs);
    });
  }

  private void queuePostponed(PoolDirectory poolDir, BiConsumer<String, VarveException> failed) {
    for (UUID family : context.read(tx -> PostponedMerges.families(tx, poolDir.row().id()))) {
      try {
        postponed.queueDue(poolDir, family);
      } catch (IOException | VarveException e) {
        failed.accept(
            "postponed merges in pool %s were not checked".formatted(poolDir.row().name()),
            Problems.of(e));
      }
    }
  }

  @Override
  public List<Deferred> deferred() {
    return Problems.reading(
        () -> EngineCall.withCachedRows(new DeferredWorkScan(context, runner)::all));
  }

  @Override
  public int postponedLayers(DiskAddress disk) {
    return Problems.guard(() -> {
      DiskRow row = resolver.disk(disk).disk();
      Set<UUID> layers =
          PostponedMerges.layers(context.read(tx -> tx.jobsOfFamily(row.pool(), row.family())));
      List<LayerRow> chain =
          layers.isEmpty()
              ? List.of()
              : context.read(tx -> Layers.chain(tx, Layers.require(tx, row.activeLayer())));
      return (int) chain.stream().filter(layer -> layers.contains(layer.id())).count();
    });
  }

  private boolean isUnwritten(LayerRow layer) {
    PoolRow pool = context.read(tx -> tx.pool(layer.pool())).orElse(null);
    return pool != null
        && !Problems.guard(() -> ImageUse.of(new PoolDirectory(pool).file(layer)).written());
  }

  @Override
  public List<JobView> runWith(List<UUID> jobs) {
    return runInFamilies(jobs, _ -> true, Set.of(), (disks, _) -> chains.refresh(disks));
  }

  @Override
  public <T> Queued<T> collect(Supplier<T> operation) {
    Set<UUID> ids = new LinkedHashSet<>();
    T result = JobCollector.into(ids, operation);
    ids.removeIf(
        id -> context.read(tx -> tx.job(id)).filter(job -> !job.state().ended()).isEmpty());
    return new Queued<>(result, List.copyOf(ids));
  }

  @Override
  public List<JobView> runOnly(List<UUID> jobs) {
    return runOwn(jobs, chains::refreshDeleted);
  }

  @Override
  public List<JobView> runIncidental(List<UUID> jobs) {
    return runOwn(jobs, (disks, _) -> chains.refreshDue(disks));
  }

  private interface Refresh {
    void after(Set<UUID> disks, Set<UUID> jobs) throws IOException;
  }

  private List<JobView> runOwn(List<UUID> jobs, Refresh refresh) {
    Set<UUID> own = new HashSet<>(jobs);
    Predicate<JobRow> wanted =
        row ->
            own.contains(row.id())
                || (row.state().ready() && context.read(tx -> JobLayers.isObsolete(tx, row)));
    return JobCollector.into(own, () -> runInFamilies(jobs, wanted, own, refresh));
  }

  private List<JobView> runInFamilies(
      List<UUID> jobs, Predicate<JobRow> wanted, Set<UUID> awaited, Refresh refresh) {
    return Problems.guard(() -> {
      Set<UUID> families = new HashSet<>();
      jobs.forEach(
          id -> context.read(tx -> tx.job(id)).ifPresent(job -> families.add(job.family())));
      Set<UUID> disks = chains.disksOfJobs(jobs);
      Set<UUID> run =
          new HashSet<>(
              runner.runAll(row -> families.contains(row.family()) && wanted.test(row), awaited));
      // Another runner may have completed some of them already.
      run.addAll(awaited);
      refresh.after(disks, run);
      return views(run);
    });
  }

  private List<JobView> views(Set<UUID> jobs) throws IOException {
    return measured(
        context.read(tx -> tx.jobs()).stream().filter(row -> jobs.contains(row.id())).toList());
  }

  private JobView measured(JobRow job) throws IOException {
    return measured(List.of(job)).getFirst();
  }

  /// Scans the host's processes if one of these jobs has merged layers under a reader.
  private List<JobView> measured(List<JobRow> jobs) throws IOException {
    Map<UUID, HeldOpen> held = HeldAccounts.of(context, jobs);
    List<JobView> views = new ArrayList<>();
    for (JobRow row : jobs) {
      views.add(view(row).withHeld(held.getOrDefault(row.id(), HeldOpen.NONE)));
    }
    return views;
  }

  @Override
  public List<JobView> await(List<String> ids) {
    return Problems.guard(() -> await(ids, new AtomicReference<>(), () -> false));
  }

  @Override
  public List<JobView> await(List<String> ids, Duration longest) {
    return Problems.guard(() -> {
      long end = context.now() + longest.toMillis();
      AtomicReference<@Nullable UUID> here = new AtomicReference<>();
      AtomicBoolean returned = new AtomicBoolean();
      Thread.ofVirtual()
          .start(() -> {
            while (stopIfOver(end, here, returned)) {
              context.config().pause().pause(DEADLINE_POLL);
            }
          });
      try {
        return await(ids, here, () -> context.now() >= end);
      } finally {
        // Do not interrupt the watchdog, which could close the metadata log while it is in use.
        synchronized (returned) {
          returned.set(true);
        }
      }
    });
  }

  /// Stops this call's job after the deadline. It is polled, because the job may not have started
  /// yet. Returns false once the call has returned, so that it never stops another caller's run.
  private boolean stopIfOver(
      long end, AtomicReference<@Nullable UUID> here, AtomicBoolean returned) {
    synchronized (returned) {
      UUID running = here.get();
      if (!returned.get() && running != null && context.now() >= end) {
        runner.stop(running);
      }
      return !returned.get();
    }
  }

  /// @param here the job that this call runs
  private List<JobView> await(
      List<String> ids, AtomicReference<@Nullable UUID> here, BooleanSupplier over)
      throws IOException {
    List<UUID> jobs = ids.stream().map(id -> find(id).id()).toList();
    Set<UUID> disks = chains.disksOfJobs(jobs);
    while (anyLeft(jobs, here, over) && !over.getAsBoolean()) {
      Waits.pause(context.config(), BETWEEN_TRIES);
    }
    if (!over.getAsBoolean()) {
      chains.refresh(disks);
    }
    return measured(jobs.stream().map(runner::require).toList());
  }

  private boolean anyLeft(
      List<UUID> jobs, AtomicReference<@Nullable UUID> here, BooleanSupplier over)
      throws IOException {
    boolean left = false;
    for (UUID job : jobs) {
      here.set(job);
      JobState state = runner.run(job, false).state();
      here.set(null);
      left |= state.ready() && state != JobState.BLOCKED;
      if (left && over.getAsBoolean()) {
        return true;
      }
    }
    return left;
  }

  @Override
  public JobView pause(String id) {
    return change(
        id, row -> row.state().ended() ? row : row.withState(JobState.PAUSED, row.reason()));
  }

  @Override
  public JobView resume(String id) {
    String pool = Problems.guard(() -> poolOf(find(id)));
    return change(
        id,
        row ->
            switch (row.state()) {
              case PAUSED, FAILED, WAITING, BLOCKED ->
                  row.withState(JobState.QUEUED, null).withTimes(row.startedMillis(), 0);
              case QUEUED, RUNNING -> row;
              case DONE, CANCELLED ->
                  throw new RefusedException(
                      ProblemCode.INVALID_REQUEST,
                      "job " + id + " is " + row.state().name().toLowerCase(Locale.ROOT),
                      "A finished job cannot be resumed. Queue a new one: varve pool collect "
                          + pool
                          + ".");
            });
  }

  @Override
  public JobView cancel(String id) {
    UUID job =
        change(
                id,
                row ->
                    row.state() == JobState.DONE
                        ? row
                        : row.withState(JobState.CANCELLED, null)
                            .withTimes(row.startedMillis(), context.now()))
            .id();
    return Problems.guard(() -> {
      runner.free(job);
      return measured(runner.require(job));
    });
  }

  @Override
  public JobView limit(String id, long bytesPerSecond) {
    if (bytesPerSecond < 0) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_REQUEST,
          "a rate of " + bytesPerSecond + " bytes per second is invalid",
          "Give a positive rate, or 0 for no limit.");
    }
    return change(id, row -> row.withTerms(bytesPerSecond, row.window()));
  }

  @Override
  public JobView setWindow(String id, @Nullable JobWindow window) {
    String text = window == null ? null : window.toString();
    return change(id, row -> row.withTerms(row.bytesPerSecond(), text));
  }

  private JobView change(String id, UnaryOperator<JobRow> change) {
    return Problems.guard(() -> measured(runner.change(find(id).id(), change)));
  }

  private JobRow find(String id) {
    String wanted = id.toLowerCase(Locale.ROOT);
    List<JobRow> found =
        wanted.length() < SHORTEST_ID
            ? List.of()
            : context.read(tx -> tx.jobs()).stream()
                .filter(row -> row.id().toString().startsWith(wanted))
                .toList();
    if (found.isEmpty()) {
      throw new NotFoundException(
          ProblemCode.JOB_NOT_FOUND,
          "there is no job '" + id + "'",
          "List the jobs: varve job list. The first "
              + SHORTEST_ID
              + " characters of an id are enough.");
    }
    if (found.size() > 1) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_REQUEST,
          "'" + id + "' is a prefix of " + found.size() + " job ids",
          "Give a longer prefix.");
    }
    return found.getFirst();
  }

  private String poolOf(JobRow row) {
    return context.read(tx -> tx.pool(row.pool())).map(PoolRow::name).orElse("?");
  }

  JobView view(JobRow stored) throws IOException {
    JobRow row = runner.standing(stored);
    boolean abandoned = runner.abandoned(row);
    String window = row.window();
    return new JobView(
        row.id(),
        poolOf(row),
        row.kind(),
        row.subject(),
        abandoned ? JobState.QUEUED : row.state(),
        row.totalBytes(),
        row.doneBytes(),
        row.freedBytes(),
        row.bytesPerSecond(),
        window == null ? null : JobWindow.parse(window),
        abandoned ? "the process that ran it has exited; the next run resumes it" : row.reason(),
        Instant.ofEpochMilli(row.createdMillis()),
        row.startedMillis() == 0 ? null : Instant.ofEpochMilli(row.startedMillis()),
        row.endedMillis() == 0 ? null : Instant.ofEpochMilli(row.endedMillis()),
        MergedFiles.any(row) ? null : HeldOpen.NONE);
  }
}
