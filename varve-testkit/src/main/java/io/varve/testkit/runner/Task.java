// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit.runner;

import java.util.List;

/// What a worker runs in one go: tests of one class, or a command such as the formatter.
sealed interface Task {
  /// The order of a run.
  enum Stage {
    STRUCTURE,
    CHECK,
    BASIC,
    ESSENTIAL,
    CHANGED,
    REST;

    /// Whether a deadline may leave its tasks out.
    boolean isOptional() {
      return compareTo(ESSENTIAL) > 0;
    }
  }

  /// Unique in a run. The parts of a class or command have its name, a hyphen and a suffix.
  String name();

  /// Related tasks. The tests of a group share JVMs.
  String group();

  Stage stage();

  default String simpleName() {
    return name().substring(name().lastIndexOf('.') + 1);
  }

  /// @param basic whether it has the class's tests of the basic tier, or the others
  /// @param shard from 1, or 0 if the class has no shards
  /// @param methods the names of the methods to run, or empty for all
  record Tests(
      String name,
      Stage stage,
      String module,
      String className,
      boolean basic,
      int shard,
      List<String> methods)
      implements Task {
    @Override
    public String group() {
      return "test " + module + (basic ? "" : ", full");
    }
  }

  record Command(String name, Stage stage, List<String> words) implements Task {
    Command(String name, Stage stage, String... words) {
      this(name, stage, List.of(words));
    }

    @Override
    public String group() {
      return name.replaceFirst("-.*", "");
    }
  }
}
