// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit.runner;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.util.HashMap;
import java.util.Locale;
import java.util.Map;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.Launcher;
import org.junit.platform.launcher.TagFilter;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/// The JVM of a [Worker]. Reads class names from standard input, and runs their tests that match
/// the tag expression in its argument. The results go to standard output, among the tests' own
/// output.
final class WorkerMain {
  /// Precedes each line of a failure.
  static final String FAILURE = "\u001ffailure ";

  /// Ends the output of a class, and precedes the numbers of passed, failed and skipped tests.
  static final String RESULT = "\u001fresult ";

  private WorkerMain() {}

  static void main(String[] arguments) throws IOException {
    var requests = new BufferedReader(new InputStreamReader(System.in, UTF_8));
    System.setIn(InputStream.nullInputStream());
    PrintStream out = System.out;
    Launcher launcher = LauncherFactory.create();
    for (String name = requests.readLine(); name != null; name = requests.readLine()) {
      Listener listener = new Listener(out);
      launcher.execute(
          LauncherDiscoveryRequestBuilder.request()
              .selectors(DiscoverySelectors.selectClass(name))
              .filters(TagFilter.includeTags(arguments[0]))
              .build(),
          listener);
      out.println(RESULT + listener.counts());
    }
    // Tests may have left threads that are not daemons.
    System.exit(0);
  }

  private static final class Listener implements TestExecutionListener {
    private final PrintStream out;
    private final Map<TestIdentifier, Long> starts = new HashMap<>();
    private int passed;
    private int failed;
    private int skipped;

    Listener(PrintStream out) {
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
      skipped++;
      out.println("SKIPPED " + name(test) + ": " + reason);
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
        case ABORTED ->
            executionSkipped(test, result.getThrowable().map(String::valueOf).orElse(""));
        case FAILED -> {
          failed++;
          StringWriter trace = new StringWriter();
          result.getThrowable().ifPresent(cause -> cause.printStackTrace(new PrintWriter(trace)));
          out.println(FAILURE + "FAILED " + name(test));
          trace
              .toString()
              .lines()
              .filter(line -> !line.matches("\\s*at (org\\.junit|java\\.base/).*"))
              .forEach(line -> out.println(FAILURE + line));
        }
      }
    }

    private static String name(TestIdentifier test) {
      String display = test.getDisplayName();
      return test.getSource().orElse(null) instanceof MethodSource method
              && !display.startsWith(method.getMethodName())
          ? method.getMethodName() + " " + display
          : display;
    }
  }
}
