// SPDX-License-Identifier: Apache-2.0
package io.varve.img.parity;

import static org.assertj.core.api.Assertions.fail;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Assumptions;

/// Makes a script that shows a difference as short as it still shows one: without the steps, and
/// without the commands of a qemu-io session, that the difference does not need.
final class SmallestScript {
  private static final int MOST_TRIALS = 150;
  private static final int RUNS = 4;
  private static final String COMMAND = " -c (?=')";

  private final ParityRun.Mixture mixture;
  private final Path folder;
  private boolean answersDiffer;
  private int trials;

  private SmallestScript(ParityRun.Mixture mixture, Path folder) {
    this.mixture = mixture;
    this.folder = folder;
  }

  /// Fails where any mixture differs from the real tools, with the smallest script that shows it.
  /// Breaks off where the real tools differ from themselves there: they copy in parallel, and then
  /// the order of clusters is left to chance. Also aborts if they hang on their own image, or
  /// corrupt it, because there is no reference then.
  static void requireAlike(Script script, Path folder) throws IOException {
    ParityRun run = new ParityRun(script, folder);
    String fault = run.faultOfTheRealTools();
    Assumptions.assumeTrue(fault == null, "QEMU failed by itself: " + fault);
    for (ParityRun.Mixture mixture : ParityRun.Mixture.values()) {
      if (!run.differences(mixture).isEmpty()) {
        String smallest = of(script, mixture, folder);
        List<String> steps = smallest.lines().takeWhile(line -> !line.isEmpty()).toList();
        Assumptions.assumeTrue(isSettled(Script.parse(steps), folder), smallest);
        fail(smallest);
      }
    }
  }

  /// True if the real tools answer the same each time.
  private static boolean isSettled(Script script, Path folder) throws IOException {
    List<Outcome> first = List.of();
    for (int run = 0; run < RUNS; run++) {
      Path own = Files.createDirectory(folder.resolve("real" + run));
      List<Outcome> answers = new ScriptRuns(script).run(own, _ -> Side.REAL);
      for (int i = 0; i < first.size(); i++) {
        if (!first.get(i).same(answers.get(i), script.steps().get(i).compared())) {
          return false;
        }
      }
      first = answers;
    }
    return true;
  }

  /// The short script, and the differences that it shows.
  ///
  /// @param folder where runs may make folders of their own
  static String of(Script script, ParityRun.Mixture mixture, Path folder) throws IOException {
    SmallestScript smallest = new SmallestScript(mixture, folder);
    List<String> lines = script.text().lines().toList();
    smallest.answersDiffer = !smallest.differences(lines, true).isEmpty();
    lines = smallest.shortened(lines);
    for (int i = 0; i < lines.size(); i++) {
      lines = smallest.withShorterSession(lines, i);
    }
    lines = smallest.shortened(lines);
    List<String> differences = smallest.differences(lines, smallest.answersDiffer);
    return String.join("\n", lines) + "\n\n" + String.join("\n\n", differences);
  }

  private List<String> shortened(List<String> lines) throws IOException {
    List<String> now = lines;
    for (int chunk = Math.max(1, now.size() / 2); chunk > 0; chunk /= 2) {
      for (int at = now.size() - chunk; at >= 0; at -= chunk) {
        List<String> fewer = new ArrayList<>(now);
        fewer.subList(at, Math.min(at + chunk, fewer.size())).clear();
        if (differs(fewer)) {
          now = fewer;
        }
      }
    }
    return now;
  }

  private List<String> withShorterSession(List<String> lines, int index) throws IOException {
    List<String> now = lines;
    for (int i = lines.get(index).split(COMMAND).length - 1; i > 0; i--) {
      List<String> parts = new ArrayList<>(List.of(now.get(index).split(COMMAND)));
      String last = parts.getLast();
      int name = last.lastIndexOf('\'') + 1;
      parts.set(parts.size() - 1, last.substring(0, name));
      parts.remove(i);
      List<String> fewer = new ArrayList<>(now);
      fewer.set(index, String.join(" -c ", parts) + last.substring(name));
      if (parts.size() > 1 && differs(fewer)) {
        now = fewer;
      }
    }
    return now;
  }

  private boolean differs(List<String> lines) throws IOException {
    return trials < MOST_TRIALS && !lines.isEmpty() && !differences(lines, answersDiffer).isEmpty();
  }

  private List<String> differences(List<String> lines, boolean answers) throws IOException {
    Path own = Files.createDirectory(folder.resolve("trial" + trials++));
    try {
      ParityRun run = new ParityRun(Script.parse(lines), own);
      return answers ? run.answersThatDiffer(mixture) : run.differences(mixture);
    } finally {
      ParityTest.delete(own);
    }
  }
}
