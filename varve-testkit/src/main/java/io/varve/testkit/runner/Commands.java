// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit.runner;

import io.varve.testkit.runner.Task.Command;
import io.varve.testkit.runner.Task.Stage;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;

/// The tasks that are no Java tests.
final class Commands {
  /// Divides the modules into parts of similar size. Each name matches exactly one pattern.
  private static final List<String> LINT_PARTS =
      List.of("varve-e*", "varve-[f-o]*", "varve-[!e-o]*");

  private Commands() {}

  static List<Task> checks(boolean all) {
    String files = all ? "--all" : "--changed";
    List<Task> tasks = new ArrayList<>();
    tasks.add(new Command("format", Stage.CHECK, "dev/format", "--check", files));
    tasks.add(new Command("console", Stage.CHECK, "dev/test-console", Worker.PROGRAM, "check"));
    List<String> parts = all ? LINT_PARTS : List.of("*");
    for (String set : List.of("main", "test")) {
      for (String part : parts) {
        String suffix = all ? "-%dof%d".formatted(parts.indexOf(part) + 1, parts.size()) : "";
        String pattern = "%s/src/%s/*".formatted(part, set);
        tasks.add(new Command("lint-" + set + suffix, Stage.CHECK, "dev/lint", files, pattern));
      }
    }
    return tasks;
  }

  /// One task for each file of browser tests.
  static List<Task> browser(Path root, Set<String> changed) throws IOException {
    boolean recent = changed.stream().anyMatch(file -> file.startsWith("console/"));
    Stage stage = recent ? Stage.CHANGED : Stage.REST;
    try (Stream<Path> files = Files.list(root.resolve("console/e2e"))) {
      return files
          .map(file -> file.getFileName().toString())
          .filter(file -> file.endsWith(".spec.ts"))
          .<Task>map(file ->
              new Command(
                  "browser-" + file.replace(".spec.ts", ""),
                  stage,
                  "dev/test-console",
                  Worker.PROGRAM,
                  file))
          .toList();
    }
  }
}
