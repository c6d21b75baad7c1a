// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit.runner;

import io.varve.testkit.Shards;
import io.varve.testkit.runner.Task.Stage;
import io.varve.testkit.runner.Task.Tests;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.platform.engine.TestTag;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.engine.support.descriptor.ClassSource;
import org.junit.platform.engine.support.descriptor.MethodSource;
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

  /// A deadline never leaves out a test with one of these tags.
  private static final List<String> ESSENTIAL_TAGS = List.of("essential", "package");

  static final String BASIC_TAGS = "!(" + String.join(" | ", FULL_TIER_TAGS) + ")";

  private final Options options;
  private final Set<String> changed;
  private final List<Task> tasks = new ArrayList<>();
  private final Set<Selector> matched = new HashSet<>();

  /// @param changed the paths of recently changed files, relative to the root
  Plan(Options options, Set<String> changed) {
    this.options = options;
    this.changed = changed;
  }

  /// @throws IllegalArgumentException if the options select no test, or have an unknown name
  static List<Task> of(Path root, Options options, Set<String> changed) throws IOException {
    Plan plan = new Plan(options, changed);
    for (Path module : modules(root)) {
      plan.addClasses(module.getFileName().toString(), classNames(module));
    }
    if (options.tags() == null) {
      Commands.checks(options.all()).forEach(plan::addCommand);
      if (options.all() || options.isSelection()) {
        Commands.browser(root, changed).forEach(plan::addCommand);
      }
    }
    return plan.tasks();
  }

  List<Task> tasks() {
    for (Selector selector : options.selectors()) {
      if (!matched.contains(selector)) {
        throw new IllegalArgumentException("no selected test is named " + selector);
      }
    }
    if (tasks.isEmpty()) {
      throw new IllegalArgumentException("no test matches " + options.filter());
    }
    return List.copyOf(tasks);
  }

  private static List<Path> modules(Path root) throws IOException {
    try (Stream<Path> folders = Files.list(root)) {
      return folders.filter(folder -> Files.isDirectory(folder.resolve("src/test/java"))).toList();
    }
  }

  /// The top-level classes of a module, whatever their names.
  private static List<String> classNames(Path module) throws IOException {
    Path sources = module.resolve("src/test/java");
    try (Stream<Path> files = Files.walk(sources)) {
      return files
          .map(file -> sources.relativize(file).toString())
          .filter(file -> file.endsWith(".java") && !file.endsWith("-info.java"))
          .map(file -> file.replaceFirst("\\.java$", "").replace('/', '.'))
          .toList();
    }
  }

  private void addCommand(Task command) {
    if (options.selectors().isEmpty() || !select(command, Set.of()).isEmpty()) {
      tasks.add(command);
    }
  }

  void addClasses(String module, List<String> names) {
    Launcher launcher = LauncherFactory.create();
    TestPlan plan =
        launcher.discover(
            LauncherDiscoveryRequestBuilder.request()
                .selectors(names.stream().map(DiscoverySelectors::selectClass).toList())
                .filters(TagFilter.includeTags(options.filter()))
                // JUnit only warns of a test that it cannot run, such as a private method.
                .configurationParameter(
                    "junit.platform.discovery.issue.severity.critical", "WARNING")
                .configurationParameter("junit.platform.discovery.issue.failure.phase", "discovery")
                .build());
    for (TestIdentifier engine : plan.getRoots()) {
      for (TestIdentifier type : plan.getChildren(engine)) {
        List<TestIdentifier> basic = new ArrayList<>();
        List<TestIdentifier> full = new ArrayList<>();
        plan.getDescendants(type).stream()
            .filter(test -> plan.getChildren(test).isEmpty())
            .forEach(test -> (hasAny(List.of(test), FULL_TIER_TAGS) ? full : basic).add(test));
        Class<?> source = ((ClassSource) type.getSource().orElseThrow()).getJavaClass();
        addTier(module, source, basic, true, "");
        addTier(module, source, full, false, basic.isEmpty() ? "" : "-full");
      }
    }
  }

  /// The two tiers of a class are separate tasks, because they have a different `PATH`.
  private void addTier(
      String module, Class<?> type, List<TestIdentifier> tests, boolean basic, String suffix) {
    if (tests.isEmpty()) {
      return;
    }
    Stage stage = stage(module, type, tests, basic);
    Set<String> methods =
        tests.stream()
            .map(test -> ((MethodSource) test.getSource().orElseThrow()).getMethodName())
            .collect(Collectors.toSet());
    Shards shards = type.getAnnotation(Shards.class);
    int count = shards == null ? 0 : shards.value();
    for (int shard : IntStream.rangeClosed(Math.min(count, 1), count).toArray()) {
      String name = type.getName() + suffix + (shard == 0 ? "" : "-%dof%d".formatted(shard, count));
      Task whole = new Tests(name, stage, module, type.getName(), basic, shard, List.of());
      List<String> wanted = options.selectors().isEmpty() ? List.of("") : select(whole, methods);
      if (wanted.contains("")) {
        tasks.add(whole);
      } else if (!wanted.isEmpty()) {
        tasks.add(new Tests(name, stage, module, type.getName(), basic, shard, wanted));
      }
    }
  }

  /// Returns the methods that the selectors name in a task. An empty name stands for all.
  private List<String> select(Task task, Set<String> methods) {
    List<Selector> selectors =
        options.selectors().stream()
            .filter(each -> each.names(task))
            .filter(each -> each.method().isEmpty() || methods.contains(each.method()))
            .toList();
    matched.addAll(selectors);
    return selectors.stream().map(Selector::method).toList();
  }

  private Stage stage(String module, Class<?> type, List<TestIdentifier> tests, boolean basic) {
    if (hasAny(tests, List.of("structure"))) {
      return Stage.STRUCTURE;
    }
    if (basic) {
      return Stage.BASIC;
    }
    if (hasAny(tests, ESSENTIAL_TAGS)) {
      return Stage.ESSENTIAL;
    }
    String file = "%s/src/test/java/%s.java".formatted(module, type.getName().replace('.', '/'));
    return changed.contains(file) ? Stage.CHANGED : Stage.REST;
  }

  private static boolean hasAny(List<TestIdentifier> tests, List<String> tags) {
    return !Collections.disjoint(
        tests.stream().flatMap(test -> test.getTags().stream()).map(TestTag::getName).toList(),
        tags);
  }
}
