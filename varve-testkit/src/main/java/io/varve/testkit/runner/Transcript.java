// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit.runner;

import java.io.IOException;
import java.io.Writer;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// Writes the output of one task to its log, and builds the [Outcome] from the lines that
/// [WorkerMain] has marked.
final class Transcript {
  /// The servers that a test runs in its own JVM log to the test's output.
  private static final int LAST_LINES_OF_TESTS = 6;

  /// A browser test's error is followed by its call log, source and evidence.
  private static final int LAST_LINES_OF_COMMAND = 80;

  private final Task task;
  private final Writer log;
  private final StringBuilder failures = new StringBuilder();
  private final List<String> explanation = new ArrayList<>();
  private final Deque<String> lastLines = new ArrayDeque<>();
  private boolean failed;
  private boolean aborted;
  private String method = "";
  private @Nullable String counts;

  Transcript(Task task, Writer log) {
    this.task = task;
    this.log = log;
  }

  void add(String line) throws IOException {
    // A marker may follow output that has no line end.
    String[] parts = line.split(WorkerMain.MARKER, 2);
    if (parts.length == 1 || !parts[0].isEmpty()) {
      write(parts[0]);
      remember(parts[0]);
    }
    if (parts.length == 2) {
      String[] marked = parts[1].split(" ", 2);
      switch (marked[0]) {
        case WorkerMain.RESULT -> counts = marked[1];
        case WorkerMain.METHOD -> method = marked[1];
        case WorkerMain.EXPLANATION -> explanation.add(marked[1]);
        case WorkerMain.FAILURE -> {
          failed = true;
          failures.append(marked[1]).append('\n');
          write(marked[1]);
        }
        default -> write(line);
      }
    }
  }

  private void write(String line) throws IOException {
    log.write(line + "\n");
    log.flush();
  }

  /// Keeps the output of the running test, up to the first failure.
  private void remember(String line) {
    boolean tests = task instanceof Task.Tests;
    if (failed || line.isBlank()) {
      return;
    }
    if (tests && (line.startsWith("PASSED ") || line.startsWith("SKIPPED "))) {
      lastLines.clear();
      return;
    }
    lastLines.add(line);
    if (lastLines.size() > (tests ? LAST_LINES_OF_TESTS : LAST_LINES_OF_COMMAND)) {
      lastLines.remove();
    }
  }

  /// Whether the worker has reported the end of the task.
  boolean isComplete() {
    return counts != null;
  }

  /// Fails the task, whatever the worker reports later.
  void abort(String reason) throws IOException {
    write(reason);
    failures.append(reason).append('\n');
    explanation.addFirst(reason);
    failed = true;
    aborted = true;
  }

  Outcome outcome(Duration elapsed, Duration cpu) {
    String[] numbers = (aborted || counts == null ? "0 1 0" : counts).split(" ");
    if (task instanceof Task.Command) {
      explanation.addAll(lastLines);
      lastLines.forEach(line -> failures.append(line).append('\n'));
    } else if (!lastLines.isEmpty()) {
      explanation.add("The last lines of the test's output:");
      lastLines.forEach(line -> explanation.add("  " + line));
    }
    return new Outcome(
        task,
        Integer.parseInt(numbers[0]),
        Integer.parseInt(numbers[1]),
        Integer.parseInt(numbers[2]),
        elapsed,
        cpu,
        failures.toString(),
        aborted ? "" : method,
        List.copyOf(explanation));
  }
}
