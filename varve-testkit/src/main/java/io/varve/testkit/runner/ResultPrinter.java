// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit.runner;

import io.varve.testkit.Evidence;
import io.varve.testkit.Sharding;
import java.io.PrintStream;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;

/// Prints and counts the results of one task in the JVM of a worker. Thread-safe.
final class ResultPrinter implements TestExecutionListener {
  private static final int MESSAGE_LINES = 16;
  private static final int FRAMES = 3;

  private final PrintStream out;
  private final Map<TestIdentifier, Long> starts = new HashMap<>();
  private int passed;
  private int failed;
  private int skipped;

  ResultPrinter(PrintStream out) {
    this.out = out;
  }

  synchronized String counts() {
    return passed + " " + failed + " " + skipped;
  }

  @Override
  public synchronized void executionStarted(TestIdentifier test) {
    starts.put(test, System.nanoTime());
  }

  @Override
  public synchronized void executionSkipped(TestIdentifier test, String reason) {
    if (!reason.endsWith(Sharding.OTHER_SHARD)) {
      skipped++;
      out.println("SKIPPED " + name(test) + ": " + reason);
    }
  }

  @Override
  public synchronized void executionFinished(TestIdentifier test, TestExecutionResult result) {
    switch (result.getStatus()) {
      case SUCCESSFUL -> {
        if (test.isTest()) {
          passed++;
          double seconds = (System.nanoTime() - starts.getOrDefault(test, 0L)) / 1e9;
          out.println(String.format(Locale.ROOT, "PASSED %.1f s %s", seconds, name(test)));
        }
      }
      case ABORTED -> executionSkipped(test, result.getThrowable().map(String::valueOf).orElse(""));
      case FAILED -> fail(test, result.getThrowable().orElseThrow());
    }
  }

  private void fail(TestIdentifier test, Throwable failure) {
    StringWriter trace = new StringWriter();
    failure.printStackTrace(new PrintWriter(trace));
    String relevant =
        trace
            .toString()
            .lines()
            .filter(line -> !line.matches("\\s*at (org\\.junit|java\\.base/).*"))
            .collect(Collectors.joining("\n"));
    WorkerMain.print(out, WorkerMain.FAILURE, "FAILED " + name(test) + "\n" + relevant);
    if (++failed == 1) {
      WorkerMain.print(out, WorkerMain.EXPLANATION, name(test) + "\n" + explain(failure));
      // The tests of an ordered class depend on the earlier ones.
      if (test.getSource().orElse(null) instanceof MethodSource method
          && !method.getJavaClass().isAnnotationPresent(TestMethodOrder.class)) {
        WorkerMain.print(out, WorkerMain.METHOD, method.getMethodName());
      }
    }
  }

  /// The failure's message, its root cause with the place in Varve or the test, and the evidence.
  private static String explain(Throwable failure) {
    List<String> lines = new ArrayList<>(message(failure));
    Throwable root = Evidence.causes(failure).getLast();
    if (!String.join("\n", lines).contains(message(root).getFirst())) {
      lines.add("Caused by:");
      lines.addAll(message(root));
    }
    Stream.of(root.getStackTrace())
        .filter(frame -> frame.getClassName().startsWith("io.varve."))
        .filter(frame -> !frame.getClassName().startsWith(WorkerMain.class.getName()))
        .limit(FRAMES)
        .forEach(frame -> lines.add("  at " + frame));
    Evidence.of(failure).ifPresent(lines::add);
    return String.join("\n", lines);
  }

  /// A long message keeps both ends, because that of an assertion ends with the difference.
  private static List<String> message(Throwable failure) {
    List<String> lines = failure.toString().lines().filter(line -> !line.isBlank()).toList();
    if (lines.size() <= MESSAGE_LINES) {
      return lines;
    }
    List<String> ends = new ArrayList<>(lines.subList(0, MESSAGE_LINES / 2));
    ends.add("...");
    ends.addAll(lines.subList(lines.size() - MESSAGE_LINES / 2, lines.size()));
    return ends;
  }

  private static String name(TestIdentifier test) {
    String display = test.getDisplayName();
    return test.getSource().orElse(null) instanceof MethodSource method
            && !display.startsWith(method.getMethodName())
        ? method.getMethodName() + " " + display
        : display;
  }
}
