// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.job;

import io.varve.engine.BusyException;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.StoreException;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.JobRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.access.attach.OwnerRows;
import io.varve.engine.internal.access.guard.SaveRecords;
import io.varve.engine.internal.access.machine.DiskWriters;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.JobWaitException;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.pool.Waits;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.JobState;
import io.varve.engine.model.NodeRole;
import io.varve.image.ImageInUseException;
import io.varve.image.storage.NoSpaceException;
import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.time.Duration;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CancellationException;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Runs jobs in the caller's thread.
///
/// A per-job lock, which is released when its holder dies, prevents concurrent runs. A job that is
/// marked as running but is not locked was therefore left by a crashed process.
public final class JobRunner {
  /// Job argument; see [#waitsForServer].
  private static final String FOR_SERVER = "for-server";

  /// Job argument: where a copy resumes.
  private static final String CURSOR = "cursor";

  private static final Duration LOCK_POLL = Duration.ofMillis(100);

  private final Context context;
  private final Journal journal;
  private final ChainListener refresh;
  private final LockConflicts conflicts;
  private final OwnerRows owners;
  private final DiskWriters writers;
  private final Map<String, JobKind> kinds = new HashMap<>();

  /// @param refresh notified when a job has changed a family's chains
  public JobRunner(Context context, Journal journal, ChainListener refresh, DiskWriters writers) {
    this.conflicts = new LockConflicts(context, writers);
    this.owners = new OwnerRows(context, writers.rows());
    this.writers = writers;
    this.context = context;
    this.journal = journal;
    this.refresh = refresh;
  }

  public void register(JobKind kind) {
    kinds.put(kind.name(), kind);
  }

  /// The names of all kinds of job.
  public Set<String> registered() {
    return Set.copyOf(kinds.keySet());
  }

  /// Runs a job, unless it is already running.
  ///
  /// @param atAnyTime ignore the job's time window
  /// @return the job's resulting state
  public JobRow run(UUID id, boolean atAnyTime) throws IOException {
    JobRow row = tryRun(id, atAnyTime);
    return row == null ? require(id) : row;
  }

  /// Like [#run], but first waits until no other thread or process is running the job.
  public JobRow runOrAwait(UUID id, boolean atAnyTime) throws IOException {
    JobRow row = tryRun(id, atAnyTime);
    while (row == null) {
      Waits.pause(context.config(), LOCK_POLL);
      row = tryRun(id, atAnyTime);
    }
    return row;
  }

  /// Returns null if another runner has locked the job.
  private @Nullable JobRow tryRun(UUID id, boolean atAnyTime) throws IOException {
    JobRow row = require(id);
    PoolDirectory poolDir = poolDirOf(row);
    JobRow effective = standing(row);
    if (effective != row) {
      return effective;
    }
    try (PoolLocks.Held held = context.locks().tryJob(poolDir, id)) {
      if (held == null) {
        return null;
      }
      JobRow begun = begin(id, atAnyTime);
      return begun.state() == JobState.RUNNING ? work(poolDir, begun, atAnyTime) : begun;
    } catch (AccessDeniedException e) {
      // Leave the job to a user who can write to the pool.
      return row.withState(JobState.WAITING, Problems.reason(e));
    }
  }

  /// The job's effective state: waiting if its pool is unavailable, which cannot be stored there.
  public JobRow standing(JobRow row) throws IOException {
    if (!row.state().ready()) {
      return row;
    }
    try {
      poolDirOf(row).requirePresent();
      return row;
    } catch (StoreException e) {
      return row.withState(JobState.WAITING, e.reason());
    }
  }

  /// The next runnable job that is not in `seen`.
  Optional<JobRow> next(Predicate<JobRow> which, Set<UUID> seen) {
    return context.read(tx -> tx.jobs()).stream()
        .filter(which)
        .filter(row -> row.state().ready() && !seen.contains(row.id()))
        .filter(row -> JobRun.inWindow(context, row))
        .findFirst();
  }

  /// Runs each matching runnable job once, oldest first.
  public Set<UUID> runAll(Predicate<JobRow> which) throws IOException {
    return runAll(which, Set.of());
  }

  /// @param awaited jobs to wait for if they are running elsewhere
  public Set<UUID> runAll(Predicate<JobRow> which, Set<UUID> awaited) throws IOException {
    // Prune first, so that every job run by this call can still be listed.
    context.read(EndedJobs::tidy);
    Set<UUID> seen = new HashSet<>();
    for (Optional<JobRow> row = next(which, seen); row.isPresent(); row = next(which, seen)) {
      UUID id = row.get().id();
      seen.add(id);
      if (awaited.contains(id)) {
        runOrAwait(id, false);
      } else {
        run(id, false);
      }
    }
    return seen;
  }

  public JobRow require(UUID id) {
    return context
        .read(tx -> tx.job(id))
        .orElseThrow(() ->
            new NotFoundException(
                ProblemCode.JOB_NOT_FOUND,
                "there is no job " + id,
                "List the jobs: varve job list."));
  }

  private PoolDirectory poolDirOf(JobRow row) {
    PoolRow pool =
        context
            .read(tx -> tx.pool(row.pool()))
            .orElseThrow(() -> Resolver.noPool(row.pool().toString()));
    return new PoolDirectory(pool);
  }

  private JobRow begin(UUID id, boolean atAnyTime) {
    return change(
        id,
        row -> {
          if (!row.state().ready()) {
            return row;
          }
          long started = row.startedMillis() == 0 ? context.now() : row.startedMillis();
          JobRow next = forServer(row, false);
          return atAnyTime || JobRun.inWindow(context, row)
              ? next.withState(JobState.RUNNING, null).withTimes(started, 0)
              : next.withState(JobState.WAITING, "it runs only from " + row.window());
        });
  }

  private JobRow work(PoolDirectory poolDir, JobRow row, boolean atAnyTime) throws IOException {
    JobRun run = new JobRun(context, journal, writers, poolDir, row, atAnyTime);
    JobKind kind = kinds.get(row.kind());
    if (kind == null) {
      return end(
          run,
          JobState.FAILED,
          "this version of Varve does not support jobs of kind " + row.kind());
    }
    try {
      poolDir.requirePresent();
      owners.requireNoFileMoving(row.pool(), row.family());
      Set<UUID> unaffected = unaffectedDisks(row);
      refresh.prepare(poolDir, row.family(), unaffected);
      forgetOtherCopies(row);
      try (SaveRecords.Update _ = new SaveRecords(context).around(Map.of(row.family(), poolDir))) {
        InterruptedCopies.freeLeaks(context, run);
        kind.run(run);
      }
      refresh.merged(poolDir, row.family(), unaffected);
      if (!run.row().family().equals(row.family())) {
        refresh.merged(poolDir, run.row().family(), unaffected);
      }
      return end(run, JobState.DONE, run.args().textOrNull(EndedJobs.NOTE));
    } catch (JobStoppedException _) {
      JobRow left = leave(run);
      return left.state() == JobState.CANCELLED ? free(run) : left;
    } catch (CancellationException e) {
      end(run, JobState.QUEUED, null);
      throw e;
    } catch (JobWaitException e) {
      return end(run, conflicts.explain(poolDir, row, e));
    } catch (ImageInUseException e) {
      return end(run, conflicts.explain(poolDir, row, e));
    } catch (BusyException e) {
      return end(run, JobState.WAITING, Problems.reason(e));
    } catch (IOException | RuntimeException e) {
      // A full file system may be temporary, so the job waits and keeps its progress.
      return end(run, lacksSpace(e) ? JobState.WAITING : JobState.FAILED, Problems.reason(e));
    }
  }

  /// The disks whose chains a job may change, in the current layer tree.
  public Set<UUID> affectedDisks(JobRow row) {
    Set<UUID> unaffected = unaffectedDisks(row);
    return context.read(tx -> tx.disksOfFamily(row.family())).stream()
        .map(DiskRow::id)
        .filter(disk -> !unaffected.contains(disk))
        .collect(Collectors.toSet());
  }

  private Set<UUID> unaffectedDisks(JobRow row) {
    JobKind kind = kinds.get(row.kind());
    return kind == null ? Set.of() : context.read(tx -> kind.unaffectedDisks(tx, row));
  }

  /// This job may change or free what another has copied, if that has failed or has the same
  /// layers. The other then copies from the start.
  private void forgetOtherCopies(JobRow row) {
    for (JobRow other : context.read(tx -> tx.jobsOfFamily(row.pool(), row.family()))) {
      if (!other.id().equals(row.id())
          && other.state() != JobState.DONE
          && Args.decode(other.args()).textOrNull(CURSOR) != null
          && (other.state() == JobState.FAILED
              || !Collections.disjoint(layers(row), ids(other, "run")))) {
        change(other.id(), now -> now.withArgs(Args.decode(now.args()).with(CURSOR, 0).encode()));
      }
    }
  }

  /// The layers that a merge is to remove, and those of its unfinished copy.
  private static Set<UUID> layers(JobRow row) {
    Set<UUID> layers = new HashSet<>(ids(row, "layers"));
    layers.addAll(ids(row, "run"));
    return layers;
  }

  private static List<UUID> ids(JobRow row, String key) {
    Args args = Args.decode(row.args());
    return args.textOrNull(key) == null ? List.of() : args.ids(key);
  }

  /// True if another job has taken over the work of a failed one.
  private boolean isSuperseded(JobRow failed) {
    return context.read(tx -> tx.jobsOfFamily(failed.pool(), failed.family())).stream()
        .filter(other -> !other.state().ended() && other.kind().equals(failed.kind()))
        .anyMatch(other ->
            layers(failed).isEmpty() || !Collections.disjoint(layers(failed), layers(other)));
  }

  /// Queues the matching jobs that have failed, because the cause may have passed. One that fails
  /// again resumes from its last checkpoint each time, and so costs little.
  public void retryFailed(Predicate<JobRow> which) {
    for (JobRow failed : context.read(tx -> tx.jobs())) {
      if (failed.state() == JobState.FAILED && which.test(failed) && !isSuperseded(failed)) {
        try {
          change(
              failed.id(),
              row ->
                  row.state() == JobState.FAILED
                      ? row.withState(JobState.QUEUED, null).withTimes(row.startedMillis(), 0)
                      : row);
        } catch (VarveException e) {
          context.warn("the failed job for %s was not retried".formatted(failed.subject()), e);
        }
      }
    }
  }

  /// True if the last run found that only `varve serve` can run the job.
  public static boolean waitsForServer(JobRow row) {
    return row.state() == JobState.WAITING && Args.decode(row.args()).flag(FOR_SERVER);
  }

  private static JobRow forServer(JobRow row, boolean now) {
    Args args = Args.decode(row.args());
    return args.flag(FOR_SERVER) == now ? row : row.withArgs(args.with(FOR_SERVER, now).encode());
  }

  private static boolean lacksSpace(Throwable e) {
    return e instanceof NoSpaceException || (e.getCause() != null && lacksSpace(e.getCause()));
  }

  private JobRow end(JobRun run, JobWaitException wait) {
    if (wait.isForServer()) {
      change(run.row().id(), row -> forServer(row, true));
    }
    return end(run, wait.isBlocked() ? JobState.BLOCKED : JobState.WAITING, Problems.reason(wait));
  }

  /// Records the result of a run. A user's pause or cancellation takes precedence, unless the job
  /// is done. The run's own reason for waiting replaces that of a stop request.
  private JobRow end(JobRun run, JobState state, @Nullable String reason) {
    return change(
        run.row().id(),
        row -> {
          JobRow now = run.with(row);
          boolean decided = row.state() != JobState.RUNNING && row.state() != JobState.WAITING;
          if (decided && state != JobState.DONE) {
            return now;
          }
          return now.withState(state, reason)
              .withTimes(row.startedMillis(), state.ended() ? context.now() : 0);
        });
  }

  /// Frees a cancelled job's copies. If the job is still running, its own process does that.
  public void free(UUID id) throws IOException {
    JobRow row = require(id);
    PoolDirectory poolDir = poolDirOf(row);
    try (PoolLocks.Held held = context.locks().tryJob(poolDir, id)) {
      if (held != null && row.state() == JobState.CANCELLED) {
        free(new JobRun(context, journal, writers, poolDir, row, true));
      }
    }
  }

  private JobRow free(JobRun run) {
    JobKind kind = kinds.get(run.row().kind());
    try (SaveRecords.Update _ =
        new SaveRecords(context).around(Map.of(run.row().family(), run.poolDir()))) {
      if (kind != null) {
        forgetOtherCopies(run.row());
        InterruptedCopies.freeLeaks(context, run);
        kind.cancelled(run);
      }
    } catch (IOException | RuntimeException e) {
      // A later merge of the same layers uses them.
      context.warn("the data that the cancelled job had copied was not freed", e);
    }
    return leave(run);
  }

  private JobRow leave(JobRun run) {
    return context
        .read(tx -> tx.job(run.row().id()))
        .map(row -> change(row.id(), run::with))
        .orElse(run.row());
  }

  /// Updates a job in one transaction and returns the new row.
  public JobRow change(UUID id, UnaryOperator<JobRow> change) {
    require(id);
    return context.read(tx -> {
      JobRow row = tx.job(id).orElseThrow();
      JobRow changed = change.apply(row);
      if (!changed.equals(row)) {
        tx.update(changed);
      }
      return tx.job(id).orElseThrow();
    });
  }

  /// Asks a running job to stop at its next check. A later run resumes it.
  public void stop(UUID id) {
    change(
        id,
        row ->
            row.state() == JobState.RUNNING
                ? row.withState(JobState.WAITING, "the wait for it timed out")
                : row);
  }

  /// Asks the jobs that have locked an active layer of the family to yield to an operation. They
  /// stop at their next check and resume later. Returns true if there are any.
  boolean standAside(UUID pool, UUID family) {
    List<JobRow> running =
        context.read(tx -> tx.jobsOfFamily(pool, family)).stream()
            .filter(row -> row.state() == JobState.RUNNING && holdsActive(row))
            .toList();
    for (JobRow row : running) {
      change(
          row.id(),
          now ->
              now.state() == JobState.RUNNING
                  ? now.withState(
                      JobState.WAITING, "it yielded to another operation on the same disk")
                  : now);
    }
    return !running.isEmpty();
  }

  /// True if a job of the family is running but has not yet recorded which layers it locks.
  boolean isBeginning(UUID pool, UUID family) throws IOException {
    for (JobRow row : context.read(tx -> tx.jobsOfFamily(pool, family))) {
      if (row.state() == JobState.RUNNING) {
        String run = Args.decode(row.args()).textOrNull("run");
        if ((run == null || run.isEmpty()) && !abandoned(row)) {
          return true;
        }
      }
    }
    return false;
  }

  private boolean holdsActive(JobRow row) {
    String run = Args.decode(row.args()).textOrNull("run");
    if (run == null || run.isEmpty()) {
      return false;
    }
    UUID top = UUID.fromString(run.split(" ", 2)[0]);
    return context
        .read(tx -> tx.layer(top))
        .filter(layer -> layer.role() == NodeRole.ACTIVE)
        .isPresent();
  }

  /// True if a server has a disk of the job's family attached, and therefore runs the job.
  public boolean isServed(PoolDirectory poolDir, JobRow row) {
    return context.read(tx -> tx.disksOfFamily(row.family())).stream()
        .anyMatch(disk -> writers.rows().live(new ResolvedDisk(poolDir, disk)) != null);
  }

  /// True if the process that was running the job has died.
  public boolean abandoned(JobRow row) throws IOException {
    if (row.state() != JobState.RUNNING) {
      return false;
    }
    try (PoolLocks.Held held = context.locks().tryJob(poolDirOf(row), row.id())) {
      return held != null;
    }
  }
}
