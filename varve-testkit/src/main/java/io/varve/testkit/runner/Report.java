// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit.runner;

import java.io.PrintStream;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.function.ToIntFunction;
import java.util.stream.Collectors;

/// Prints the progress and the summary of a run. Thread-safe.
final class Report {
  /// A step with its elapsed and CPU time.
  record Phase(String name, Duration elapsed, Duration cpu) {}

  private static final int LONGEST_FAILURE = 20_000;
  private static final int REPEATED_LINES = 8;

  /// A browser test's error is followed by its call log, source and attachments.
  private static final int REPEATED_COMMAND_LINES = 32;

  private final PrintStream out;
  private final List<Task> planned;
  private final List<Outcome> outcomes = new ArrayList<>();

  Report(PrintStream out, List<Task> planned) {
    this.out = out;
    this.planned = planned;
  }

  synchronized void add(Outcome outcome, Path log) {
    outcomes.add(outcome);
    out.printf(
        "%3d/%d %-6s %4d s  %s%n",
        outcomes.size(),
        planned.size(),
        outcome.failed() > 0 ? "FAILED" : ranNoTest(outcome) ? "skip" : "ok",
        outcome.elapsed().toSeconds(),
        outcome.task().name());
    if (outcome.failed() > 0) {
      String text = outcome.failures();
      out.println(text.substring(0, Math.min(text.length(), LONGEST_FAILURE)).stripTrailing());
      out.println("The full output is in " + log);
    }
  }

  private static boolean ranNoTest(Outcome outcome) {
    return outcome.task().isClass() && outcome.passed() + outcome.failed() == 0;
  }

  /// One line for each task, longest first: seconds, a tab, and its name.
  synchronized List<String> times() {
    return outcomes.stream()
        .sorted(Comparator.comparing(Outcome::elapsed).reversed())
        .map(each -> each.elapsed().toSeconds() + "\t" + each.task().name())
        .toList();
  }

  /// Prints the summary.
  ///
  /// @param before the phases before the first task
  /// @param left the tasks that the deadline kept from starting
  /// @return whether the run has passed
  synchronized boolean summarize(List<Phase> before, Phase total, List<Task> left) {
    out.println("\nThe slowest tasks (all are in target/test-times.tsv):");
    times().stream().limit(10).forEach(line -> out.println("  " + line.replace("\t", " s\t")));

    out.printf("%n%-30s %9s %9s%n", "Phase (they overlap)", "Elapsed", "CPU");
    before.forEach(this::print);
    groups().forEach(this::print);
    print(total);

    List<Outcome> failed = outcomes.stream().filter(each -> each.failed() > 0).toList();
    List<Task> idle = outcomes.stream().filter(Report::ranNoTest).map(Outcome::task).toList();
    list("Skipped entirely, as long runs or for a missing tool or right", idle);
    list("Not started because of the deadline", left);
    repeat(failed);
    out.printf(
        "%n%d of %d test classes ran; %d were skipped, and %d were left at the deadline.%n",
        outcomes.stream().filter(each -> each.task().isClass()).count() - idle.size(),
        planned.stream().filter(Task::isClass).count(),
        idle.size(),
        left.stream().filter(Task::isClass).count());
    left.stream()
        .filter(task -> !task.isClass())
        .forEach(task -> out.printf("The %s tests were left as well.%n", task.name()));
    boolean basicTierRan = left.stream().noneMatch(task -> task.stage() == Task.Stage.BASIC);
    if (!basicTierRan) {
      out.println("The deadline is too short even for the basic tier.");
    }
    boolean passed = failed.isEmpty() && basicTierRan && sum(Outcome::passed) > 0;
    out.printf(
        "%d tests passed, %d failed, %d were skipped. The run has %s.%n",
        sum(Outcome::passed),
        sum(Outcome::failed),
        sum(Outcome::skipped),
        passed ? "passed" : "FAILED");
    return passed;
  }

  /// The elapsed time of a group is the sum over its tasks.
  private List<Phase> groups() {
    Map<String, List<Outcome>> groups =
        outcomes.stream()
            .collect(
                Collectors.groupingBy(
                    each -> (each.task().isClass() ? "test " : "") + each.task().group(),
                    TreeMap::new,
                    Collectors.toList()));
    List<Phase> phases = new ArrayList<>();
    groups.forEach((name, members) ->
        phases.add(new Phase(name, sum(members, Outcome::elapsed), sum(members, Outcome::cpu))));
    return phases;
  }

  private static Duration sum(List<Outcome> members, Function<Outcome, Duration> time) {
    return members.stream().map(time).reduce(Duration.ZERO, Duration::plus);
  }

  private int sum(ToIntFunction<Outcome> count) {
    return outcomes.stream().filter(each -> each.task().isClass()).mapToInt(count).sum();
  }

  private void print(Phase phase) {
    out.printf(
        "%-30s %7d s %7d s%n", phase.name(), phase.elapsed().toSeconds(), phase.cpu().toSeconds());
  }

  /// Names each failed task with the essence of its failure, because CI may keep only the end of
  /// its log. A test's failure starts with its essence, and a command's output ends with it.
  private void repeat(List<Outcome> failed) {
    if (!failed.isEmpty()) {
      out.printf("%nFAILED:%n");
    }
    for (Outcome outcome : failed) {
      out.println("  " + outcome.task().simpleName());
      List<String> lines = outcome.failures().lines().filter(line -> !line.isBlank()).toList();
      List<String> essence =
          outcome.task().isClass()
              ? lines.subList(0, Math.min(lines.size(), REPEATED_LINES))
              : lines.subList(Math.max(0, lines.size() - REPEATED_COMMAND_LINES), lines.size());
      essence.forEach(line -> out.println("    " + line));
    }
  }

  private void list(String title, List<Task> tasks) {
    if (!tasks.isEmpty()) {
      out.printf("%n%s:%n", title);
      tasks.stream().map(Task::simpleName).sorted().forEach(name -> out.println("  " + name));
    }
  }
}
