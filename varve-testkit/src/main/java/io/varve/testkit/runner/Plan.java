// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit.runner;

import io.varve.testkit.runner.Task.Stage;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.engine.support.descriptor.ClassSource;
import org.junit.platform.launcher.Launcher;
import org.junit.platform.launcher.TagFilter;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.TestPlan;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/// Lists the tasks of a run. The test classes of all modules must be on the class path.
final class Plan {
  private static final List<String> FULL_TIER_TAGS =
      List.of("guest", "libvirt", "cluster", "package", "slow");

  static final String BASIC_TAGS = "!(" + String.join(" | ", FULL_TIER_TAGS) + ")";

  private Plan() {}

  /// @param changed the paths of recently changed files, relative to the root
  /// @throws IllegalArgumentException if the options select no test, or name an unknown class
  static List<Task> of(Path root, Options options, Set<String> changed) throws IOException {
    List<Task> tasks = new ArrayList<>();
    Launcher launcher = LauncherFactory.create();
    for (Path module : modules(root)) {
      tasks.addAll(classes(launcher, module, options.filter(), changed));
    }
    if (!options.classes().isEmpty()) {
      tasks.removeIf(task -> options.classes().stream().noneMatch(name -> hasName(task, name)));
    }
    for (String name : options.classes()) {
      if (tasks.stream().noneMatch(task -> hasName(task, name))) {
        throw new IllegalArgumentException("no selected test class is named " + name);
      }
    }
    if (tasks.isEmpty()) {
      throw new IllegalArgumentException("no test matches " + options.filter());
    }
    if (!options.isSelection()) {
      tasks.addAll(commands(options.all(), changed));
    }
    return tasks;
  }

  private static boolean hasName(Task task, String name) {
    return task.name().equals(name) || task.simpleName().equals(name);
  }

  private static List<Path> modules(Path root) throws IOException {
    try (Stream<Path> folders = Files.list(root)) {
      return folders.filter(folder -> Files.isDirectory(folder.resolve("src/test/java"))).toList();
    }
  }

  private static List<Task> commands(boolean all, Set<String> changed) {
    String files = all ? "--all" : "--changed";
    List<Task> tasks = new ArrayList<>();
    tasks.add(Task.ofCommand("format", Stage.CHECK, "dev/format", "--check", files));
    tasks.add(Task.ofCommand("lint-main", Stage.CHECK, "dev/lint", files, "*/src/main/*"));
    tasks.add(Task.ofCommand("lint-tests", Stage.CHECK, "dev/lint", files, "*/src/test/*"));
    tasks.add(Task.ofCommand("console", Stage.CHECK, "dev/test-console", Worker.PROGRAM, "check"));
    if (all) {
      boolean recent = changed.stream().anyMatch(file -> file.startsWith("console/"));
      Stage stage = recent ? Stage.CHANGED : Stage.REST;
      tasks.add(Task.ofCommand("browser", stage, "dev/test-console", Worker.PROGRAM, "e2e"));
    }
    return tasks;
  }

  /// The top-level classes with a test that matches the filter, whatever their names.
  private static List<Task> classes(
      Launcher launcher, Path folder, String filter, Set<String> changed) throws IOException {
    Path sources = folder.resolve("src/test/java");
    Set<String> names = new HashSet<>();
    try (Stream<Path> files = Files.walk(sources)) {
      files
          .map(file -> sources.relativize(file).toString())
          .filter(file -> file.endsWith(".java") && !file.endsWith("-info.java"))
          .forEach(file -> names.add(file.replaceFirst("\\.java$", "").replace('/', '.')));
    }
    TestPlan plan =
        launcher.discover(
            LauncherDiscoveryRequestBuilder.request()
                .selectors(names.stream().map(DiscoverySelectors::selectClass).toList())
                .filters(TagFilter.includeTags(filter))
                // JUnit only warns of a test that it cannot run, such as a private method.
                .configurationParameter(
                    "junit.platform.discovery.issue.severity.critical", "WARNING")
                .configurationParameter("junit.platform.discovery.issue.failure.phase", "discovery")
                .build());
    String module = folder.getFileName().toString();
    List<Task> tasks = new ArrayList<>();
    for (TestIdentifier engine : plan.getRoots()) {
      for (TestIdentifier type : plan.getChildren(engine)) {
        String name = ((ClassSource) type.getSource().orElseThrow()).getClassName();
        String file = "%s/src/test/java/%s.java".formatted(module, name.replace('.', '/'));
        Stage later = changed.contains(file) ? Stage.CHANGED : Stage.REST;
        tasks.add(Task.ofClass(module, name, hasBasicTest(plan, type) ? Stage.BASIC : later));
      }
    }
    return tasks;
  }

  private static boolean hasBasicTest(TestPlan plan, TestIdentifier type) {
    return plan.getDescendants(type).stream()
        .filter(test -> plan.getChildren(test).isEmpty())
        .anyMatch(test ->
            test.getTags().stream().noneMatch(tag -> FULL_TIER_TAGS.contains(tag.getName())));
  }
}
