// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit.runner;

import io.varve.testkit.Effort;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// The arguments of `./varve test`.
///
/// @param deadline counts from the start of `./varve test`
/// @param repeat the number of rounds under load, or 0 for one ordinary run
/// @param tags a JUnit tag expression
/// @param properties `-D` options for the test JVMs
record Options(
    boolean all,
    @Nullable Duration deadline,
    int jobs,
    int repeat,
    @Nullable String tags,
    List<Selector> selectors,
    List<String> properties) {

  /// @throws IllegalArgumentException with a message for the user
  static Options parse(List<String> arguments) {
    boolean all = false;
    Duration deadline = null;
    int jobs = Math.min(Runtime.getRuntime().availableProcessors() + 1, 6);
    int repeat = 0;
    String tags = null;
    List<Selector> selectors = new ArrayList<>();
    List<String> properties = new ArrayList<>();
    for (Iterator<String> rest = arguments.iterator(); rest.hasNext(); ) {
      String argument = rest.next();
      switch (argument) {
        case "--all" -> all = true;
        case "--deadline" -> deadline = Duration.ofMinutes(number(argument, rest));
        case "--jobs" -> jobs = number(argument, rest);
        case "--repeat" -> repeat = number(argument, rest);
        case "--tags" -> tags = value(argument, rest);
        default -> {
          if (argument.startsWith("-D")) {
            properties.add(argument);
          } else if (argument.startsWith("-")) {
            throw new IllegalArgumentException("unknown option " + argument);
          } else {
            selectors.add(Selector.parse(argument));
          }
        }
      }
    }
    if (repeat > 0 && deadline != null) {
      throw new IllegalArgumentException("--repeat and --deadline exclude each other");
    }
    return new Options(all, deadline, jobs, repeat, tags, selectors, properties);
  }

  private static String value(String option, Iterator<String> rest) {
    if (!rest.hasNext()) {
      throw new IllegalArgumentException(option + " needs a value");
    }
    return rest.next();
  }

  private static int number(String option, Iterator<String> rest) {
    String text = value(option, rest);
    if (!text.matches("[1-9][0-9]{0,5}")) {
      throw new IllegalArgumentException(option + " needs a positive number, not '" + text + "'");
    }
    return Integer.parseInt(text);
  }

  /// Whether the user has chosen tests, instead of a tier.
  boolean isSelection() {
    return tags != null || !selectors.isEmpty();
  }

  /// The tag expression of the tests to run.
  String filter() {
    if (tags != null) {
      return tags;
    }
    return all || isSelection() ? "any() | none()" : Plan.BASIC_TAGS;
  }

  int effort() {
    String stated = property(Effort.PROPERTY);
    if (stated != null) {
      return Effort.parse(stated);
    }
    if (property("varve.iterations") != null) {
      return Effort.RELEASE;
    }
    return all || isSelection() ? Effort.FULL : Effort.BASIC;
  }

  long variation() {
    String stated = property(Effort.VARIATION);
    return stated == null ? 0 : Long.parseLong(stated);
  }

  /// The command that runs one task again, with the same effort, variation and properties.
  ///
  /// @param method empty for all of the task's methods
  String commandFor(Task task, String method) {
    List<String> words = new ArrayList<>(List.of("./varve", "test"));
    if (all || tags != null) {
      words.add("--all");
    }
    if (task instanceof Task.Tests) {
      words.add("-D%s=%d".formatted(Effort.PROPERTY, effort()));
      words.add("-D%s=%d".formatted(Effort.VARIATION, variation()));
      properties.stream()
          .filter(option -> !option.matches("-Dvarve\\.(effort|variation)=.*"))
          .forEach(words::add);
    }
    words.add(new Selector(task.name(), method).toString());
    return words.stream().map(Options::quote).collect(Collectors.joining(" "));
  }

  private static String quote(String word) {
    return word.matches("[\\w./=#,:-]+") ? word : "'" + word.replace("'", "'\\''") + "'";
  }

  private @Nullable String property(String name) {
    String prefix = "-D" + name + "=";
    return properties.reversed().stream()
        .filter(option -> option.startsWith(prefix))
        .map(option -> option.substring(prefix.length()))
        .findFirst()
        .orElse(null);
  }
}
