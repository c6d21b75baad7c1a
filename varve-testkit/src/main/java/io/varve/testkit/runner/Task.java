// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit.runner;

import java.util.List;

/// A test class, or a command such as the formatter.
///
/// @param group the module of a class, whose classes share JVMs, or the name of a command
/// @param name the qualified name of a class, or the name of a command
/// @param command the command line, or empty for a class
record Task(String group, String name, List<String> command, Stage stage) {
  /// The order of a run.
  enum Stage {
    CHECK,
    BASIC,
    CHANGED,
    REST
  }

  static Task ofClass(String module, String name, Stage stage) {
    return new Task(module, name, List.of(), stage);
  }

  static Task ofCommand(String name, Stage stage, String... command) {
    return new Task(name, name, List.of(command), stage);
  }

  boolean isClass() {
    return command.isEmpty();
  }

  String simpleName() {
    return name.substring(name.lastIndexOf('.') + 1);
  }
}
