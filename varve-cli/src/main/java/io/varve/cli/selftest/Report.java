// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.selftest;

import io.varve.cli.text.Elapsed;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.function.Consumer;

/// The versions and results of a run, for publication: it contains no path, no name of a host, user
/// or VM, and no message of another program. Not thread-safe.
public final class Report {
  enum Outcome {
    PASSED,
    FAILED,
    SKIPPED
  }

  private final Consumer<String> lines;
  private final Map<String, String> host = new LinkedHashMap<>();
  private final List<Map<String, Object>> checks = new ArrayList<>();
  private final List<Outcome> outcomes = new ArrayList<>();
  private final long start = System.nanoTime();

  /// @param lines receives the text while the test runs
  public Report(Consumer<String> lines) {
    this.lines = lines;
  }

  void fact(String key, String label, String value) {
    host.put(key, value);
    lines.accept("%-13s%s".formatted(label, value));
  }

  void result(String check, Outcome outcome, Duration time, String detail) {
    String word = outcome.name().toLowerCase(Locale.ROOT);
    Map<String, Object> entry = new LinkedHashMap<>();
    entry.put("name", check);
    entry.put("result", word);
    entry.put("millis", time.toMillis());
    entry.put("detail", detail);
    checks.add(entry);
    outcomes.add(outcome);
    if (checks.size() == 1) {
      lines.accept("");
    }
    String elapsed = outcome == Outcome.SKIPPED ? "" : Elapsed.human(time);
    lines.accept("%-11s%-7s%7s  %s".formatted(check, word, elapsed, detail).stripTrailing());
  }

  public boolean passed() {
    return count(Outcome.PASSED) == outcomes.size();
  }

  public String summary() {
    return "%d passed, %d failed, %d skipped, in %s"
        .formatted(
            count(Outcome.PASSED),
            count(Outcome.FAILED),
            count(Outcome.SKIPPED),
            Elapsed.human(Elapsed.since(start)));
  }

  private long count(Outcome outcome) {
    return outcomes.stream().filter(outcome::equals).count();
  }

  public Map<String, Object> json() {
    Map<String, Object> json = new LinkedHashMap<>();
    json.put("passed", passed());
    json.put("millis", Elapsed.since(start).toMillis());
    json.put("host", host);
    json.put("checks", checks);
    return json;
  }
}
