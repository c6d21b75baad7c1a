// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit.runner;

import io.varve.testkit.runner.Task.Stage;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.CopyOnWriteArrayList;
import org.jspecify.annotations.Nullable;

/// The queue of a run. Thread-safe.
///
/// The stages run in order. Within a stage the longest task is first, so that all workers finish at
/// about the same time. With a deadline, the optional stages are shuffled instead, so that each
/// variation leaves other classes out.
final class Schedule {
  /// The estimates for tasks without a recorded time.
  private static final Duration NEW_BASIC_TASK = Duration.ofSeconds(2);

  private static final Duration NEW_TASK = Duration.ofMinutes(2);

  private final Map<String, Duration> recorded;
  private final @Nullable Instant deadline;
  private final List<Task> waiting;
  private final List<Task> running = new CopyOnWriteArrayList<>();
  private final List<Task> left = new ArrayList<>();

  // The sums over the finished tasks. Their initial value damps the effect of the first ones.
  private Duration expected = Duration.ofMinutes(5);
  private Duration observed = expected;

  /// @param recorded earlier elapsed times, by task name
  Schedule(
      List<Task> tasks, Map<String, Duration> recorded, @Nullable Instant deadline, long seed) {
    this.recorded = recorded;
    this.deadline = deadline;
    waiting = new ArrayList<>(tasks);
    waiting.sort(Comparator.comparing(Task::name));
    Collections.shuffle(waiting, new Random(seed));
    waiting.sort(
        Comparator.comparing(Task::stage)
            .thenComparing(task ->
                deadline != null && task.stage().isOptional()
                    ? Duration.ZERO
                    : estimate(task).negated()));
  }

  /// Takes the next task. Groups without a worker come first, so that a large module cannot occupy
  /// all workers until the deadline. Then a worker keeps to its module, because a new JVM is slow.
  ///
  /// @param group that of the worker's last task
  synchronized Optional<Task> next(String group, Instant now) {
    List<Task> late = waiting.stream().filter(task -> isTooLate(task, now)).toList();
    waiting.removeAll(late);
    left.addAll(late);
    Optional<Task> next =
        waiting.stream()
            .filter(task -> task.stage() == waiting.getFirst().stage())
            .min(Comparator.comparingInt(task -> switchCost(task, group)));
    next.ifPresent(waiting::remove);
    next.ifPresent(running::add);
    return next;
  }

  private int switchCost(Task task, String group) {
    boolean occupied = running.stream().anyMatch(other -> other.group().equals(task.group()));
    return (occupied ? 2 : 0) + (task.group().equals(group) ? 0 : 1);
  }

  private boolean isTooLate(Task task, Instant now) {
    return deadline != null
        && task.stage().isOptional()
        && now.plus(estimate(task)).isAfter(deadline);
  }

  synchronized void finished(Task task, Duration elapsed) {
    running.remove(task);
    Duration earlier = recorded.get(task.name());
    if (earlier != null) {
      expected = expected.plus(earlier);
      observed = observed.plus(elapsed);
    }
  }

  /// Takes no lock, because idle jobs call it in a loop.
  boolean isBusy() {
    return !running.isEmpty();
  }

  /// The time after which a task counts as hung. It ends early enough for CI to print the summary.
  ///
  /// @param factor allows for an effort above that of the recorded times
  synchronized Duration limit(Task task, int factor, Instant now) {
    Duration limit = estimate(task).multipliedBy(2).plusMinutes(15).multipliedBy(factor);
    return deadline == null
        ? limit
        : Collections.min(List.of(limit, Duration.between(now, deadline).plusMinutes(10)));
  }

  /// Follows the speed of this machine, but only down to half, because tests wait for timeouts.
  private Duration estimate(Task task) {
    Duration usual =
        recorded.getOrDefault(task.name(), task.stage() == Stage.BASIC ? NEW_BASIC_TASK : NEW_TASK);
    double slowdown = Math.max(0.5, (double) observed.toMillis() / expected.toMillis());
    return Duration.ofMillis(Math.round(usual.toMillis() * slowdown));
  }

  /// The tasks that were not started because of the deadline.
  synchronized List<Task> left() {
    return List.copyOf(left);
  }
}
