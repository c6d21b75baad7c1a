// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.schedule;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Runs the tasks of one upkeep: in order while they are quick, and concurrently once they are not.
///
/// A task lets those that were submitted before it go first, until its patience ends. Within a
/// lane, it also waits until the running tasks have proved slow, so quick ones share one worker and
/// its connection. Time is counted in calls of [#tick].
///
/// Thread-safe.
final class WorkQueue {
  /// The ticks after which a running task counts as slow.
  static final int SLOW = 2;

  private static final int TRANSFERS = 8;
  private static final int TRANSFERS_PER_LANE = 3;

  /// The number of transfers that are reserved for lanes that have none.
  private static final int RESERVED = 2;

  /// Initial transfers may take hours, so they never get all workers.
  private static final int INITIAL = 4;

  private static final int INITIAL_PER_LANE = 2;

  enum Kind {
    /// To a destination, or from a VM into its mirrors. Each destination and each pool is a lane.
    TRANSFER,
    INITIAL_TRANSFER,
    /// Runs alone in its lane.
    MAINTENANCE
  }

  interface Step {
    void run() throws IOException;
  }

  /// @param subjects two tasks of a lane that share one are the same work
  /// @param after the subjects in its lane that must finish first
  /// @param patience in ticks
  record Task(
      String lane, Kind kind, List<String> subjects, List<String> after, int patience, Step step) {
    boolean covers(String otherLane, List<String> others) {
      return lane.equals(otherLane) && !Collections.disjoint(subjects, others);
    }
  }

  /// @param submitted the tick of its submission
  /// @param started the tick at which it started to run
  private record Entry(Task task, long submitted, long started) {}

  private final Step release;
  private final Consumer<Throwable> failures;
  private final List<Entry> waiting = new ArrayList<>();
  private final Map<Thread, Entry> running = new HashMap<>();
  private long ticks;
  private boolean cancelled;

  /// @param release called by each worker after its last task, to close its connection
  /// @param failures receives what a task throws, in its worker
  WorkQueue(Step release, Consumer<Throwable> failures) {
    this.release = release;
    this.failures = failures;
  }

  /// A task is dropped if the same work is running, and takes its place if that is waiting.
  synchronized void submit(List<Task> tasks) {
    for (Task task : tasks) {
      Predicate<Entry> same = each -> each.task.covers(task.lane, task.subjects);
      if (cancelled || running.values().stream().anyMatch(same)) {
        continue;
      }
      Entry older = waiting.stream().filter(same).findFirst().orElse(null);
      int position = older == null ? end(task) : waiting.indexOf(older);
      waiting.removeIf(same);
      waiting.add(position, new Entry(task, older == null ? ticks : older.submitted, 0));
    }
    dispatch();
  }

  /// The transfer that follows a pull precedes the maintenance that was submitted with that pull.
  private int end(Task task) {
    return task.kind == Kind.MAINTENANCE
        ? waiting.size()
        : (int) waiting.stream().takeWhile(each -> each.task.kind != Kind.MAINTENANCE).count();
  }

  synchronized void tick() {
    ticks++;
    dispatch();
  }

  /// True if such a task is running or waiting.
  synchronized boolean has(Predicate<Task> wanted) {
    return Stream.concat(running.values().stream(), waiting.stream())
        .map(Entry::task)
        .anyMatch(wanted);
  }

  synchronized List<Task> running() {
    return running.values().stream().map(Entry::task).toList();
  }

  /// Returns false if tasks remain after that time.
  synchronized boolean await(Duration longest) throws InterruptedException {
    long end = System.nanoTime() + longest.toNanos();
    while (!running.isEmpty() && end - System.nanoTime() > 0) {
      TimeUnit.NANOSECONDS.timedWait(this, end - System.nanoTime());
    }
    return running.isEmpty();
  }

  /// Drops the waiting and all future tasks, and interrupts the other running ones. Idempotent.
  synchronized void cancel() {
    if (!cancelled) {
      cancelled = true;
      waiting.clear();
      running.keySet().stream()
          .filter(worker -> !worker.equals(Thread.currentThread()))
          .forEach(Thread::interrupt);
    }
  }

  synchronized boolean isCancelled() {
    return cancelled;
  }

  private void dispatch() {
    for (int next = next(); next >= 0; next = next()) {
      Task task = waiting.get(next).task;
      Thread worker =
          Thread.ofPlatform().name("upkeep: " + task.lane).daemon().unstarted(() -> work(task));
      worker.start();
      assign(worker, next);
    }
  }

  private Task assign(Thread worker, int position) {
    Entry entry = waiting.remove(position);
    running.put(worker, new Entry(entry.task, entry.submitted, ticks));
    return entry.task;
  }

  /// The position of the first task that may start, or -1. There is one if nothing is running.
  private int next() {
    List<Entry> ahead = new ArrayList<>(running.values());
    for (int i = 0; i < waiting.size(); i++) {
      Entry entry = waiting.get(i);
      if (hasWorker(entry.task) && ahead.stream().noneMatch(other -> waitsFor(entry, other))) {
        return i;
      }
      ahead.add(entry);
    }
    return -1;
  }

  private boolean waitsFor(Entry entry, Entry other) {
    return (other.submitted == entry.submitted && ticks - entry.submitted < entry.task.patience)
        || other.task.covers(entry.task.lane, entry.task.after);
  }

  private boolean hasWorker(Task task) {
    Predicate<Entry> inLane = each -> each.task.lane.equals(task.lane);
    Predicate<Entry> initial = each -> each.task.kind == Kind.INITIAL_TRANSFER;
    long busy = count(inLane);
    if (task.kind == Kind.MAINTENANCE) {
      return busy == 0;
    }
    return busy < TRANSFERS_PER_LANE
        && count(inLane.and(each -> each.task.kind == Kind.MAINTENANCE)) == 0
        && count(inLane.and(each -> ticks - each.started < SLOW)) == 0
        && count(each -> each.task.kind != Kind.MAINTENANCE)
            < TRANSFERS - (busy == 0 ? 0 : RESERVED)
        && (task.kind == Kind.TRANSFER
            || (count(initial) < INITIAL && count(initial.and(inLane)) < INITIAL_PER_LANE));
  }

  private long count(Predicate<Entry> which) {
    return running.values().stream().filter(which).count();
  }

  private void work(Task first) {
    try {
      for (Task task = first; task != null; task = nextInLane()) {
        attempt(task.step);
      }
      attempt(release);
    } finally {
      synchronized (this) {
        running.remove(Thread.currentThread());
        dispatch();
        notifyAll();
      }
    }
  }

  /// If it returns null, the worker still counts as running until it has closed its connection.
  private synchronized @Nullable Task nextInLane() {
    Thread worker = Thread.currentThread();
    Entry done = Objects.requireNonNull(running.remove(worker));
    int next = next();
    if (next >= 0 && waiting.get(next).task.lane.equals(done.task.lane)) {
      return assign(worker, next);
    }
    running.put(worker, done);
    return null;
  }

  private void attempt(Step step) {
    try {
      step.run();
    } catch (IOException | RuntimeException | Error e) {
      failures.accept(e);
    }
  }
}
