// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.schedule;

import io.varve.backup.Repositories;
import io.varve.engine.CancelledException;
import io.varve.engine.Varve;
import io.varve.engine.VarveException;
import io.varve.engine.model.EventSubject;
import io.varve.engine.model.FailureCause;
import io.varve.engine.model.HeldOpen;
import io.varve.engine.model.JobView;
import io.varve.engine.model.PoolView;
import io.varve.engine.model.UpkeepEvent;
import io.varve.engine.model.VmView;
import io.varve.engine.recovery.Verifications;
import io.varve.engine.replica.Destination;
import io.varve.engine.replica.Replicas;
import io.varve.engine.view.Internals;
import io.varve.engine.view.VmSchedules;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.RunLog;
import io.varve.ops.copy.DirectUpkeep;
import io.varve.ops.copy.FollowedReplication;
import io.varve.ops.hook.Failure;
import io.varve.ops.job.FreedSpace;
import io.varve.ops.peer.Destinations;
import io.varve.ops.recovery.BackupVerification;
import io.varve.ops.repository.RepositoryAccess;
import io.varve.ops.repository.RepositoryLocks;
import io.varve.ops.schedule.WorkQueue.Kind;
import io.varve.ops.schedule.WorkQueue.Task;
import io.varve.ops.scrub.BackgroundChecksums;
import io.varve.ops.sharing.SharedUpkeep;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CancellationException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// The steps of upkeep that may take hours: pulls, transfers, Object Lock, the verification of
/// backups, prunes, jobs, checksums and boot tests. One thread submits them to a [WorkQueue], and
/// waits for it.
final class UpkeepWork implements AutoCloseable {
  /// Five minutes. Scrubs and boot tests compete with transfers and merges for I/O, and can wait.
  private static final int CHECK_PATIENCE = 60;

  /// How long cancelled workers get to clean up. One that reads from ssh ignores its interrupt.
  private static final Duration CLEANUP = Duration.ofSeconds(10);

  private final OperationContext context;
  private final Varve varve;
  private final @Nullable String pool;
  private final UpkeepLog log;
  private final FollowedReplication replication;
  private final WorkQueue queue;

  /// Jobs or boot tests have overtaken a transfer, which may leave work for them.
  private final AtomicBoolean overtaken = new AtomicBoolean();

  /// The VMs whose pull is waiting or running. Their transfers follow it.
  private final Set<String> pulling = ConcurrentHashMap.newKeySet();

  /// The VMs whose pull has failed. It is too costly to repeat every minute.
  private final Set<String> postponed = ConcurrentHashMap.newKeySet();

  /// The repositories that each worker has open for direct backups.
  private final Map<Thread, DirectUpkeep> direct = new ConcurrentHashMap<>();

  /// The care of the repositories waits for the direct backups, which write to all of them.
  private final AtomicBoolean careWaits = new AtomicBoolean();

  /// A direct backup that becomes due during a prune waits for the next check of the schedules.
  private final AtomicInteger caring = new AtomicInteger();

  /// Only one thread at a time plans transfers.
  private final Object planning = new Object();

  /// By repository. A prune deletes objects, so their locks are not extended meanwhile.
  private final Map<String, Object> repositories = new ConcurrentHashMap<>();

  /// The last result of each job.
  private final Map<UUID, JobView> jobs = new LinkedHashMap<>();

  private final Map<String, FreedSpace> freed = new HashMap<>();
  private @Nullable Throwable crash;

  /// @param pool null for all
  UpkeepWork(OperationContext context, @Nullable String pool, UpkeepLog log) {
    this.context = context;
    this.varve = context.varve();
    this.pool = pool;
    this.log = log;
    this.replication = new FollowedReplication(context, pool, log::replicated);
    this.queue =
        new WorkQueue(
            () -> log.attempt(EventSubject.of("replication"), this::disconnect), this::crashed);
  }

  private void disconnect() throws IOException {
    try (DirectUpkeep _ = direct.remove(Thread.currentThread())) {
      replication.disconnect();
    }
  }

  void submitAll(List<VmSchedules.Pull> due) throws IOException {
    postponed.clear();
    List<Task> tasks = pulls(due);
    tasks.addAll(transfers(_ -> true));
    for (String name : pool == null ? RepositoryAccess.of(context).names() : List.<String>of()) {
      tasks.add(
          maintenance(
              "lock", name, WorkQueue.SLOW, () -> exclusively(name, () -> extendLocks(name))));
    }
    careWaits.set(due.stream().anyMatch(VmSchedules.Pull::direct));
    if (!careWaits.get()) {
      tasks.addAll(repositoryCare());
    }
    tasks.addAll(jobTasks());
    tasks.add(maintenance("scrub", "checksums", CHECK_PATIENCE, this::scrub));
    tasks.add(bootTests());
    queue.submit(tasks);
  }

  /// Submits the pulls, transfers and merges that a run of the schedules calls for.
  void submitAfter(List<UpkeepEvent> events, List<VmSchedules.Pull> due) throws IOException {
    Set<EventSubject> taken =
        events.stream()
            .filter(event -> event.kind() == UpkeepEvent.Kind.TAKEN)
            .map(UpkeepEvent::subject)
            .collect(Collectors.toSet());
    List<Task> tasks = pulls(due);
    if (!taken.isEmpty()) {
      tasks.addAll(
          transfers(group ->
              group.disks().stream().map(EventSubject::of).anyMatch(taken::contains)
                  || (group.vm() != null && taken.contains(EventSubject.vm(group.vm().name())))));
    }
    if (!tasks.isEmpty() || events.stream().anyMatch(event -> !event.jobs().isEmpty())) {
      tasks.addAll(jobTasks());
    }
    queue.submit(tasks);
  }

  /// Waits for one tick, and returns true once everything is done.
  boolean await(Duration tick) throws IOException {
    try {
      if (!queue.await(tick) && !queue.isCancelled()) {
        queue.tick();
        return false;
      }
    } catch (InterruptedException _) {
      Thread.currentThread().interrupt();
      throw new CancellationException("upkeep was interrupted");
    }
    if (!queue.isCancelled() && careWaits.getAndSet(false)) {
      queue.submit(repositoryCare());
      return await(tick);
    }
    if (!queue.isCancelled() && overtaken.getAndSet(false)) {
      queue.submit(Stream.concat(jobTasks().stream(), Stream.of(bootTests())).toList());
      return await(tick);
    }
    rethrow();
    return true;
  }

  /// Runs a step whose failure must not end the running transfers. [#await] throws it in the end.
  void guard(WorkQueue.Step step) {
    try {
      step.run();
    } catch (IOException | RuntimeException e) {
      crashed(e);
    }
  }

  private synchronized void crashed(Throwable failure) {
    if (crash == null) {
      crash = failure;
    } else if (!crash.equals(failure)) {
      crash.addSuppressed(failure);
    }
    if (failure instanceof CancelledException
        || failure instanceof CancellationException
        || failure instanceof Error) {
      queue.cancel();
    } else if (!queue.isCancelled()) {
      log.notifyLater(
          new Failure(
              EventSubject.of("upkeep"),
              FailureCause.of(FailureCause.Step.OTHER, Problems.of(failure).code()),
              Objects.toString(failure.getMessage(), failure.toString()),
              ""));
    }
  }

  private synchronized void rethrow() throws IOException {
    switch (crash) {
      case null -> {}
      case IOException cause -> throw cause;
      case RuntimeException cause -> throw cause;
      case Error cause -> throw cause;
      default -> throw new IllegalStateException(crash);
    }
  }

  /// See [FollowedReplication#hasChangedRetention].
  boolean hasChangedRetention() {
    return replication.hasChangedRetention();
  }

  synchronized List<JobView> jobs() {
    return List.copyOf(jobs.values());
  }

  synchronized FreedSpace freed() {
    return freed.values().stream().reduce(FreedSpace.NONE, FreedSpace::plus);
  }

  private List<Task> pulls(List<VmSchedules.Pull> due) {
    List<Task> tasks = new ArrayList<>();
    for (VmSchedules.Pull pull : due) {
      String lane = "pull " + pull.pool();
      // The queue would drop the task while the last one is ending.
      if (!postponed.contains(pull.vm())
          && !(pull.direct() && caring.get() > 0)
          && !queue.has(task -> task.covers(lane, pull.disks()))
          && pulling.add(pull.vm())) {
        context.run().expect(EventSubject.vm(pull.vm()));
        tasks.add(
            new Task(
                lane,
                pull.initial() ? Kind.INITIAL_TRANSFER : Kind.TRANSFER,
                pull.disks(),
                List.of(),
                WorkQueue.SLOW,
                () -> pull(pull)));
      }
    }
    return tasks;
  }

  /// The VM's earlier snapshots are sent even if this one fails.
  private void pull(VmSchedules.Pull pull) throws IOException {
    String vm = pull.vm();
    List<UpkeepEvent> events = new ArrayList<>();
    try (RunLog.Work _ = context.run().work(EventSubject.vm(vm))) {
      Consumer<UpkeepEvent> listener = log::scheduled;
      log.attempt(
          EventSubject.vm(vm),
          () ->
              Internals.of(varve)
                  .vmSchedules()
                  .pull(
                      pull,
                      listener.andThen(events::add),
                      SharedUpkeep.snapshotHooks(context, log::hookFailed),
                      direct
                          .computeIfAbsent(Thread.currentThread(), _ -> new DirectUpkeep(context))
                          .reportingTo(listener)));
    } finally {
      if (events.stream().noneMatch(each -> each.kind() == UpkeepEvent.Kind.TAKEN)) {
        postponed.add(vm);
      }
      pulling.remove(vm);
    }
    // The plan repeats what it has reported about other disks.
    log.nextRound();
    List<Task> tasks = transfers(group -> group.vm() != null && group.vm().name().equals(vm));
    if (events.stream().anyMatch(event -> !event.jobs().isEmpty())) {
      overtaken.set(true);
    }
    queue.submit(tasks);
  }

  private List<Task> transfers(Predicate<Replicas.Group> wanted) throws IOException {
    List<Task> tasks = new ArrayList<>();
    synchronized (planning) {
      log.attempt(
          EventSubject.of("replication"),
          () ->
              replication.plan().stream()
                  .filter(each -> wanted.test(each.group()) && !awaitsPull(each.group()))
                  .forEach(each -> tasks.add(task(each))));
    }
    return tasks;
  }

  private boolean awaitsPull(Replicas.Group group) {
    VmView vm = group.vm();
    return vm != null
        && (pulling.contains(vm.name())
            || (postponed.contains(vm.name()) && vm.snapshots().isEmpty()));
  }

  private Task task(FollowedReplication.Transfer transfer) {
    Destination to = transfer.to();
    Replicas.Group group = transfer.group();
    // A disk may have several replicas in one pool, under different names.
    List<String> subjects =
        group.disks().stream()
            .map(disk -> to.disk() == null ? disk : disk + " as " + to.disk())
            .toList();
    return new Task(
        to.withoutDisk().toString(),
        group.initial() ? Kind.INITIAL_TRANSFER : Kind.TRANSFER,
        subjects,
        group.originals(),
        WorkQueue.SLOW,
        () -> log.attempt(EventSubject.of("replication"), () -> replication.send(transfer)));
  }

  private Task maintenance(String step, String subject, int patience, WorkQueue.Step work) {
    return new Task(
        step + " " + subject,
        Kind.MAINTENANCE,
        List.of(subject),
        List.of(),
        patience,
        () -> log.attempt(EventSubject.of(subject), work));
  }

  /// The step fails if one of these pools begins to hang.
  private WorkQueue.Step supervised(Predicate<String> pools, WorkQueue.Step step) {
    return () ->
        Internals.of(varve)
            .supervised(
                pools,
                () -> {
                  step.run();
                  return true;
                });
  }

  private void exclusively(String repository, WorkQueue.Step step) throws IOException {
    synchronized (repositories.computeIfAbsent(repository, _ -> new Object())) {
      step.run();
    }
  }

  private List<Task> repositoryCare() throws IOException {
    return pool == null
        ? RepositoryAccess.of(context).names().stream().map(this::repositoryCare).toList()
        : List.of();
  }

  /// It has the lane of the repository's backups, which therefore wait for it and it for them.
  private Task repositoryCare(String repository) {
    Destination to = Destinations.ofRepository(repository);
    WorkQueue.Step care =
        () -> {
          // This worker may still have the lock of its last backup.
          disconnect();
          RepositoryCare steps = new RepositoryCare(context, log, to);
          caring.incrementAndGet();
          try {
            exclusively(repository, () -> steps.run(() -> backUpAgain(to)));
          } finally {
            caring.decrementAndGet();
          }
        };
    return new Task(
        to.toString(),
        Kind.MAINTENANCE,
        List.of(to.toString()),
        List.of(),
        WorkQueue.SLOW,
        () -> log.attempt(EventSubject.of(to.toString()), care));
  }

  /// Runs in the caller's worker, which has the lane.
  private void backUpAgain(Destination to) throws IOException {
    for (Task task : transfers(_ -> true)) {
      if (task.lane().equals(to.toString())) {
        task.step().run();
      }
    }
    replication.disconnect();
  }

  /// It covers the objects that `restic prune` has written.
  private void extendLocks(String repository) throws IOException {
    try {
      Repositories.Entry entry = RepositoryAccess.of(context).get(repository);
      if (RepositoryLocks.isLocked(entry)
          && RepositoryAccess.of(context).isExtensionDue(entry, context.clock().instant())) {
        RepositoryLocks.extend(context, entry);
      }
    } catch (CancelledException e) {
      throw e;
    } catch (VarveException e) {
      String to = Destination.repository(repository).toString();
      log.failed(
          EventSubject.of(to),
          FailureCause.of(FailureCause.Step.OBJECT_LOCK, e.code()).at(to),
          "Object Lock was not extended: ",
          e);
    }
  }

  private List<Task> jobTasks() {
    Stream<String> pools =
        pool != null
            ? Stream.of(pool)
            : Internals.of(varve).poolsWithoutSpace().stream().map(PoolView::name);
    return pools
        .map(name ->
            maintenance(
                "jobs", name, WorkQueue.SLOW, supervised(name::equals, () -> runJobs(name))))
        .toList();
  }

  private void runJobs(String name) {
    if (queue.has(task -> task.kind() != Kind.MAINTENANCE)) {
      overtaken.set(true);
    }
    HeldOpen before = varve.space().heldOpen(name);
    List<JobView> run =
        varve
            .jobs()
            .runAll(
                name,
                (what, e) ->
                    log.failed(
                        EventSubject.of(name),
                        FailureCause.of(FailureCause.Step.JOB, e.code()),
                        what + ": ",
                        e));
    long deleted = run.stream().mapToLong(JobView::deletedBytes).sum();
    // Each measurement scans all processes of the host.
    HeldOpen after = run.isEmpty() && before.bytes() == 0 ? before : varve.space().heldOpen(name);
    FreedSpace space = FreedSpace.of(deleted, before, after);
    synchronized (this) {
      run.forEach(job -> jobs.put(job.id(), job));
      freed.merge(name, space, (old, now) -> new FreedSpace(old.freed() + now.freed(), now.held()));
    }
  }

  private void scrub() throws IOException {
    for (String each : BackgroundChecksums.pools(varve)) {
      if (pool == null || pool.equals(each)) {
        log.attempt(
            EventSubject.of(each),
            supervised(
                each::equals, () -> BackgroundChecksums.upkeep(context, each, log::scheduled)));
      }
    }
  }

  private Task bootTests() {
    return maintenance(
        "verify",
        "boot tests",
        CHECK_PATIENCE,
        supervised(
            _ -> true,
            () ->
                Internals.of(varve)
                    .verifications()
                    .runDue(pool, this::isReady, new BackupVerification(context), log::scheduled)));
  }

  /// The test of a VM waits for its first transfers, because it may need their result.
  private boolean isReady(Verifications.Spec test) {
    if (log.skipsAbsent(
        test.repository() == null
            ? test.pool()
            : Destination.repository(test.repository()).toString())) {
      return false;
    }
    Predicate<Task> initial = task -> task.kind() == Kind.INITIAL_TRANSFER;
    if (queue.has(initial)) {
      List<String> disks =
          Internals.of(varve).vmDirectory().list().stream()
              .filter(vm -> vm.name().equals(test.vm()))
              .flatMap(vm -> vm.disks().stream())
              .toList();
      if (queue.has(initial.and(task -> !Collections.disjoint(task.subjects(), disks)))) {
        overtaken.set(true);
        return false;
      }
    }
    return SharedUpkeep.testsBoot(context, test);
  }

  /// Cancels what is still running.
  @Override
  public void close() {
    queue.cancel();
    boolean interrupted = Thread.interrupted();
    try {
      if (!queue.await(CLEANUP)) {
        queue
            .running()
            .forEach(task -> context.warn("cancelled work has not stopped yet: " + task.lane()));
      }
    } catch (InterruptedException _) {
      interrupted = true;
    }
    if (interrupted) {
      Thread.currentThread().interrupt();
    }
  }
}
