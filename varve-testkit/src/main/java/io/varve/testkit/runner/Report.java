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
  private static final int LONGEST_LINE = 400;

  /// Further failures get only their command and the start of their cause.
  private static final int FULLY_EXPLAINED = 5;

  private static final int SHORT_EXPLANATION = 4;

  private final PrintStream out;
  private final Options options;
  private final List<Task> planned;
  private final List<Outcome> outcomes = new ArrayList<>();

  /// @param planned has a task once for each round
  Report(PrintStream out, Options options, List<Task> planned) {
    this.out = out;
    this.options = options;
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
    return outcome.task() instanceof Task.Tests && outcome.passed() + outcome.failed() == 0;
  }

  private boolean wasSkipped(Selector selector) {
    return outcomes.stream()
        .filter(outcome -> selector.names(outcome.task()))
        .allMatch(Report::ranNoTest);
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

    long seconds = sum(outcomes, Outcome::elapsed).toSeconds();
    out.printf("The tasks add up to %d minutes.%n", Math.round(seconds / 60.0));

    List<Outcome> failed = outcomes.stream().filter(each -> each.failed() > 0).toList();
    List<Task> idle = outcomes.stream().filter(Report::ranNoTest).map(Outcome::task).toList();
    list("Skipped entirely, as long runs or for a missing tool or right", idle);
    list("Not started because of the deadline", left);
    explain(failed);
    out.printf(
        "%n%d of %d tasks ran; %d were skipped, and %d were left at the deadline.%n",
        outcomes.size() - idle.size(), planned.size(), idle.size(), left.size());
    boolean onlyCommands = planned.stream().allMatch(Task.Command.class::isInstance);
    List<Selector> unused = options.selectors().stream().filter(this::wasSkipped).toList();
    unused.forEach(selector -> out.printf("%s was named, but ran no test.%n", selector));
    boolean passed =
        failed.isEmpty() && unused.isEmpty() && (onlyCommands || sum(Outcome::passed) > 0);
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
                    each -> each.task().group(), TreeMap::new, Collectors.toList()));
    List<Phase> phases = new ArrayList<>();
    groups.forEach((name, members) ->
        phases.add(new Phase(name, sum(members, Outcome::elapsed), sum(members, Outcome::cpu))));
    return phases;
  }

  private static Duration sum(List<Outcome> members, Function<Outcome, Duration> time) {
    return members.stream().map(time).reduce(Duration.ZERO, Duration::plus);
  }

  private int sum(ToIntFunction<Outcome> count) {
    return outcomes.stream()
        .filter(each -> each.task() instanceof Task.Tests)
        .mapToInt(count)
        .sum();
  }

  private void print(Phase phase) {
    out.printf(
        "%-30s %7d s %7d s%n", phase.name(), phase.elapsed().toSeconds(), phase.cpu().toSeconds());
  }

  /// CI may keep only the end of its log, so the first failures, which may explain the others, are
  /// last.
  private void explain(List<Outcome> failed) {
    for (int i = failed.size() - 1; i >= 0; i--) {
      Outcome outcome = failed.get(i);
      out.printf("%nFAILED: %s%n", outcome.task().simpleName());
      outcome.explanation().stream()
          .limit(i < FULLY_EXPLAINED ? Long.MAX_VALUE : SHORT_EXPLANATION)
          .forEach(line ->
              out.println("    " + line.substring(0, Math.min(line.length(), LONGEST_LINE))));
      out.println("  To reproduce: " + options.commandFor(outcome.task(), outcome.method()));
    }
  }

  private void list(String title, List<Task> tasks) {
    if (!tasks.isEmpty()) {
      out.printf("%n%s:%n", title);
      tasks.stream().map(Task::simpleName).sorted().forEach(name -> out.println("  " + name));
    }
  }
}
