// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.run;

import io.varve.api.Problem;
import io.varve.api.operation.OperationProgress;
import io.varve.api.run.Run;
import io.varve.api.run.RunMessage.Level;
import io.varve.api.run.RunState;
import io.varve.api.run.RunVm;
import io.varve.engine.model.Consistency;
import io.varve.engine.model.EventSubject;
import io.varve.engine.model.FailureCause;
import io.varve.engine.model.FailureCause.Step;
import io.varve.engine.model.UpkeepEvent;
import io.varve.ops.Enums;
import io.varve.ops.OperationContext;
import io.varve.ops.RunLog;
import io.varve.ops.json.Outcome;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CancellationException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/// Collects the run of one request, and publishes it as a [LiveRun]. It records nothing until it is
/// opened. Thread-safe; it never calls the engine while it holds its lock.
public final class RunRecorder implements RunLog {
  /// The characters of messages that the VMs of a run share.
  private static final int TEXT_BUDGET = 128 << 10;

  /// The failures that cost a VM its snapshot or backup, or make it worse.
  private static final Set<Step> OF_VM =
      Set.of(
          Step.SCHEDULE,
          Step.POOL_FULL,
          Step.SNAPSHOT,
          Step.REPLICATION,
          Step.UNCOVERED_DISK,
          Step.HOOK,
          Step.RULE,
          Step.OTHER);

  private final OperationContext context;
  private final Subjects subjects;
  private final Map<String, VmEntry> entries = new TreeMap<>();
  private final Map<Thread, Scope> scopes = new ConcurrentHashMap<>();
  private final Messages messages = new Messages();

  /// Null unless it is open.
  private volatile @Nullable Run header;

  private Runnable onBegin = () -> {};
  private volatile @Nullable LiveRun live;
  private volatile boolean failuresAreEvents;

  public RunRecorder(OperationContext context) {
    this.context = context;
    this.subjects = new Subjects(context);
  }

  /// @param begin runs once, when the request becomes a run
  public synchronized void open(String id, String operation, Instant started, Runnable begin) {
    header =
        new Run(
            id,
            operation,
            context.caller().name(),
            context.caller().channel(),
            RunState.RUNNING,
            started,
            null,
            List.of(),
            List.of());
    onBegin = begin;
  }

  public boolean isOpen() {
    return header != null;
  }

  /// The work of one thread.
  private final class Scope implements Work {
    private final Thread thread = Thread.currentThread();
    private final @Nullable Scope outer = scopes.get(thread);

    /// Those that have no result yet. The progress is shown for the first.
    private final Deque<Subjects.Owner> owners;

    private final ProgressSum sum = new ProgressSum();
    private @Nullable VmEntry entry;

    Scope(List<Subjects.Owner> all) {
      this.owners = new ArrayDeque<>(all);
      scopes.put(thread, this);
    }

    void enter(Subjects.Owner owner) {
      if (entry == null || !entry.name.equals(owner.name())) {
        leave();
        entry =
            update(
                owner,
                each -> {
                  each.workers++;
                  each.pending = true;
                });
      }
    }

    private void leave() {
      if (entry != null) {
        entry.workers--;
        entry.progress = null;
        entry.updated = context.clock().instant();
      }
    }

    void settle(VmEntry target) {
      target.readBytes += sum.takeRead();
      target.readingBytes = 0;
      target.mirroredBytes += sum.takeMirrored();
    }

    @Override
    public void close() {
      synchronized (RunRecorder.this) {
        if (entry != null) {
          settle(entry);
        }
        leave();
        scopes.compute(thread, (_, _) -> outer);
      }
    }
  }

  private synchronized VmEntry update(Subjects.Owner owner, Consumer<VmEntry> change) {
    Instant now = context.clock().instant();
    VmEntry entry =
        entries.computeIfAbsent(owner.name(), name -> new VmEntry(name, owner.pools(), now));
    boolean waited = !entry.begun;
    entry.begun = true;
    entry.started = waited ? now : entry.started;
    entry.updated = now;
    change.accept(entry);
    begin();
    return entry;
  }

  private synchronized void begin() {
    Run open = header;
    if (live == null && open != null) {
      LiveRun started = new LiveRun(context, open.id(), this::running);
      live = started;
      onBegin.run();
      started.start();
    }
  }

  private Optional<Subjects.Owner> owner(EventSubject subject) {
    return isOpen() ? subjects.of(subject) : Optional.empty();
  }

  /// Records a result, which ends what was pending.
  private synchronized void result(Subjects.Owner owner, Consumer<VmEntry> change) {
    VmEntry entry = update(owner, change.andThen(each -> each.pending = false));
    Scope scope = scopes.get(Thread.currentThread());
    if (scope != null) {
      scope.settle(entry);
    }
  }

  @Override
  public void expect(EventSubject subject) {
    owner(subject)
        .ifPresent(owner -> {
          synchronized (this) {
            entries.computeIfAbsent(
                        owner.name(),
                        name -> new VmEntry(name, owner.pools(), context.clock().instant()))
                    .pending =
                true;
            begin();
          }
        });
  }

  @Override
  public Work work(EventSubject subject) {
    requireWanted();
    List<Subjects.Owner> owners = owner(subject).stream().toList();
    synchronized (this) {
      Scope scope = new Scope(owners);
      owners.forEach(scope::enter);
      return scope;
    }
  }

  @Override
  public Work transfer(List<String> disks) {
    requireWanted();
    return new Scope(
        disks.stream().flatMap(disk -> owner(EventSubject.of(disk)).stream()).toList());
  }

  @Override
  public void refreshVms() {
    subjects.refresh();
  }

  @Override
  public void leaveFailuresToEvents() {
    failuresAreEvents = true;
  }

  private void requireWanted() {
    LiveRun run = live;
    if (run != null && run.isCancelled()) {
      throw new CancellationException("the run was cancelled");
    }
  }

  /// @throws CancellationException if the run was cancelled
  public void progress(String phase, long doneBytes, long totalBytes) {
    requireWanted();
    if (scopes.isEmpty() || !ProgressSum.counts(phase, doneBytes, totalBytes)) {
      return;
    }
    synchronized (this) {
      // A transfer may report from a thread of its own.
      Scope scope =
          scopes.size() == 1
              ? scopes.values().iterator().next()
              : scopes.get(Thread.currentThread());
      if (scope != null) {
        Optional.ofNullable(scope.owners.peekFirst()).ifPresent(scope::enter);
        scope.sum.add(phase, doneBytes, totalBytes);
        if (scope.entry != null) {
          scope.entry.progress = new OperationProgress(phase, doneBytes, totalBytes);
          scope.entry.readingBytes = scope.sum.unsettled();
        }
      }
    }
  }

  /// A warning of the request also belongs to the VM that its thread works on.
  public synchronized void warn(String text) {
    Scope scope = scopes.get(Thread.currentThread());
    if (scope != null && scope.entry != null) {
      scope.entry.messages.add(Level.WARNING, text, null, null);
    }
  }

  @Override
  public void event(UpkeepEvent event) {
    EventSubject subject = event.subject();
    switch (event.kind()) {
      case TAKEN -> event.snapshots().forEach(name -> taken(subject, name, null));
      case UNCHANGED ->
          owner(subject)
              .ifPresent(owner ->
                  result(
                      owner,
                      entry -> {
                        entry.unchanged = true;
                        entry.messages.add(Level.NOTE, event.text(), null, null);
                      }));
      case NOTE -> note(subject, event.text());
      case FAILED, FULL -> {
        FailureCause cause = Objects.requireNonNullElse(event.cause(), FailureCause.UNKNOWN);
        error(
            OF_VM.contains(cause.step()) ? owner(subject) : Optional.empty(),
            subject,
            cause.step() == Step.REPLICATION ? cause.target() : null,
            event.text(),
            event.cure());
      }
      case DELETED, EXPIRED, COPIED -> {}
    }
  }

  @Override
  public void taken(EventSubject subject, String snapshot, @Nullable Consistency consistency) {
    owner(subject)
        .ifPresent(owner -> describe(owner, snapshot, consistency, entry -> entry.taken = true));
  }

  private void describe(
      Subjects.Owner owner,
      String snapshot,
      @Nullable Consistency given,
      Consumer<VmEntry> change) {
    boolean known;
    synchronized (this) {
      VmEntry entry = entries.get(owner.name());
      known = entry != null && snapshot.equals(entry.snapshot);
    }
    Consistency reached = given != null || known ? given : subjects.consistency(owner, snapshot);
    result(
        owner,
        change.andThen(entry -> {
          entry.snapshot = snapshot;
          if (!known || reached != null) {
            entry.consistency =
                reached == null ? null : Enums.convert(reached, io.varve.api.vm.Consistency.class);
          }
        }));
  }

  @Override
  public synchronized void read(long bytes) {
    Scope scope = scopes.get(Thread.currentThread());
    if (scope != null && scope.entry != null) {
      scope.sum.takeRead();
      scope.entry.readBytes += bytes;
      scope.entry.readingBytes = 0;
    }
  }

  @Override
  public void stored(String disk, String to, String snapshot, long bytes) {
    owner(EventSubject.of(disk))
        .ifPresent(owner ->
            describe(owner, snapshot, null, entry -> entry.stored(disk, to, snapshot, bytes)));
  }

  @Override
  public void finished(String disk) {
    owner(EventSubject.of(disk))
        .ifPresent(owner -> {
          synchronized (this) {
            Scope scope = scopes.get(Thread.currentThread());
            if (scope != null) {
              scope.owners.remove(owner);
            }
          }
        });
  }

  @Override
  public void note(EventSubject subject, String text) {
    if (live != null) {
      owner(subject)
          .ifPresent(owner -> {
            synchronized (this) {
              Optional.ofNullable(entries.get(owner.name()))
                  .ifPresent(entry -> entry.messages.add(Level.NOTE, text, null, null));
            }
          });
    }
  }

  @Override
  public void failed(
      EventSubject subject, @Nullable String to, String reason, @Nullable String cure) {
    if (!failuresAreEvents) {
      error(owner(subject), subject, to, reason, cure);
    }
  }

  private synchronized void error(
      Optional<Subjects.Owner> owner,
      EventSubject subject,
      @Nullable String to,
      String text,
      @Nullable String cure) {
    if (owner.isPresent()) {
      result(owner.get(), entry -> entry.messages.add(Level.ERROR, text, cure, to));
    } else {
      messages.add(Level.ERROR, subject + ": " + text, cure, to);
      begin();
    }
  }

  private synchronized Run running() {
    return view(
        RunState.RUNNING,
        null,
        entry -> entry.state().isActive() || entry.hasResult() ? entry.state() : null);
  }

  @Override
  public synchronized Optional<Run> soFar() {
    return live == null
        ? Optional.empty()
        : Optional.of(
            view(
                hasErrors() ? RunState.FAILED : RunState.SUCCEEDED,
                context.clock().instant(),
                entry -> entry.hasResult() ? entry.result() : null));
  }

  private boolean hasErrors() {
    return messages.has(Level.ERROR)
        || entries.values().stream().anyMatch(each -> each.result() == RunState.FAILED);
  }

  /// @param states returns null for a VM that is left out
  private Run view(
      RunState state, @Nullable Instant ended, Function<VmEntry, @Nullable RunState> states) {
    List<RunVm> vms = new ArrayList<>();
    for (VmEntry entry : entries.values()) {
      RunState own = states.apply(entry);
      if (own != null) {
        vms.add(entry.view(own, TEXT_BUDGET / entries.size()));
      }
    }
    return Objects.requireNonNull(header).with(state, ended, messages.within(TEXT_BUDGET), vms);
  }

  /// Ends the run with the request's outcome.
  ///
  /// @param returned false if the request has ended with an exception
  /// @param store receives the run, or null for none, and returns false if it could not store it
  public void close(Outcome outcome, boolean returned, Predicate<@Nullable Run> store) {
    Run run = finish(outcome, returned);
    boolean stored = store.test(run);
    LiveRun files = live;
    if (files != null) {
      files.end(stored ? null : run);
    }
  }

  private synchronized @Nullable Run finish(Outcome outcome, boolean returned) {
    Problem problem = outcome.problem();
    if (header == null || (live == null && !(failuresAreEvents && problem != null))) {
      return null;
    }
    boolean cancelled = problem != null && problem.code().equals("cancelled");
    if (problem == null) {
      entries.values().forEach(entry -> entry.messages.excuseErrors());
    } else if (!cancelled && (!returned || !hasErrors())) {
      addFailure(problem, returned);
    }
    outcome.warnings().forEach(text -> messages.add(Level.WARNING, text, null, null));
    boolean warned =
        messages.has(Level.WARNING)
            || entries.values().stream().anyMatch(each -> each.result() == RunState.WARNINGS);
    RunState state =
        cancelled
            ? RunState.CANCELLED
            : problem != null ? RunState.FAILED : warned ? RunState.WARNINGS : RunState.SUCCEEDED;
    Run run =
        view(
            state,
            context.clock().instant(),
            entry ->
                entry.pending && !returned ? state : entry.hasResult() ? entry.result() : null);
    return run.vms().isEmpty() && problem == null ? null : run;
  }

  /// The failure of a request for one VM is that VM's.
  private void addFailure(Problem problem, boolean returned) {
    if (entries.size() == 1 && !returned && !failuresAreEvents) {
      if (!hasErrors()) {
        entries
            .values()
            .forEach(
                entry -> entry.messages.add(Level.ERROR, problem.detail(), problem.cure(), null));
      }
    } else {
      messages.add(Level.ERROR, problem.detail(), problem.cure(), null);
    }
  }

  /// Call it in the end, whatever has happened. Idempotent.
  public void release() {
    LiveRun files = live;
    if (files != null) {
      files.release();
    }
  }
}
