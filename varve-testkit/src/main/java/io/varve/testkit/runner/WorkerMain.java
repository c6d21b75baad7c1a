// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit.runner;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.testkit.Evidence;
import io.varve.testkit.Sharding;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.platform.engine.FilterResult;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.Launcher;
import org.junit.platform.launcher.LauncherDiscoveryRequest;
import org.junit.platform.launcher.PostDiscoveryFilter;
import org.junit.platform.launcher.TagFilter;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/// The JVM of a [Worker]. Each line of its standard input has a class, a shard or 0, and optionally
/// methods. It runs those tests that match the tag expression in its argument. The results go to
/// standard output, among the tests' own output.
final class WorkerMain {
  /// Starts a line for the runner. One of the following kinds, a space and a text complete it.
  static final String MARKER = "\u001f";

  /// A line of a failure.
  static final String FAILURE = "failure";

  /// A line that explains the first failure of a task.
  static final String EXPLANATION = "explanation";

  /// The method that repeats that failure.
  static final String METHOD = "method";

  /// Ends the output of a task, with the numbers of passed, failed and skipped tests.
  static final String RESULT = "result";

  private WorkerMain() {}

  static void main(String[] arguments) throws IOException {
    var requests = new BufferedReader(new InputStreamReader(System.in, UTF_8));
    System.setIn(InputStream.nullInputStream());
    PrintStream out = System.out;
    AtomicBoolean busy = new AtomicBoolean();
    // The runner terminates a task that hangs.
    Runtime.getRuntime()
        .addShutdownHook(
            new Thread(() -> {
              if (busy.get()) {
                print(out, EXPLANATION, Evidence.collect());
              }
            }));
    Launcher launcher = LauncherFactory.create();
    for (String line = requests.readLine(); line != null; line = requests.readLine()) {
      ResultPrinter results = new ResultPrinter(out);
      busy.set(true);
      launcher.execute(request(List.of(line.split(" ")), arguments[0]), results);
      busy.set(false);
      print(out, RESULT, results.counts());
    }
    // Tests may have left threads that are not daemons.
    System.exit(0);
  }

  static void print(PrintStream out, String kind, String text) {
    text.lines().forEach(line -> out.println(MARKER + kind + " " + line));
  }

  private static LauncherDiscoveryRequest request(List<String> words, String tags) {
    List<String> methods = words.subList(2, words.size());
    PostDiscoveryFilter named =
        test ->
            FilterResult.includedIf(
                methods.isEmpty()
                    || (test.getSource().orElse(null) instanceof MethodSource method
                        && methods.contains(method.getMethodName())));
    LauncherDiscoveryRequestBuilder request =
        LauncherDiscoveryRequestBuilder.request()
            .selectors(DiscoverySelectors.selectClass(words.getFirst()))
            .filters(TagFilter.includeTags(tags), named);
    if (!words.get(1).equals("0")) {
      request.configurationParameter(Sharding.SHARD, words.get(1));
    }
    return request.build();
  }
}
