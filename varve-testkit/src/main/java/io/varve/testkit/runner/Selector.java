// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit.runner;

import java.util.stream.Stream;

/// An argument of the form `NAME` or `NAME#METHOD`.
///
/// @param name a task, or a class or command with all its parts
/// @param method empty for all
record Selector(String name, String method) {
  static Selector parse(String argument) {
    String[] parts = argument.split("#", 2);
    return new Selector(parts[0], parts.length == 2 ? parts[1] : "");
  }

  boolean names(Task task) {
    return Stream.of(task.name(), task.simpleName())
        .anyMatch(each -> each.equals(name) || each.startsWith(name + "-"));
  }

  @Override
  public String toString() {
    return method.isEmpty() ? name : name + "#" + method;
  }
}
