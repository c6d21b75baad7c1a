// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.promise;

import java.util.Set;
import java.util.TreeSet;
import tools.jackson.databind.JsonNode;

/// The fields of what commands print with `--json`, each with its place and the kind of its value.
final class JsonFacts {
  private final Set<String> lines = new TreeSet<>();

  /// Notes the answer of a command.
  ///
  /// @param command with the options that change what the answer is about
  void add(String command, JsonNode answer) {
    add(command + " --json: ", "", answer);
  }

  /// The fields of one value.
  static Set<String> of(JsonNode value) {
    JsonFacts facts = new JsonFacts();
    facts.add("", "", value);
    return facts.lines;
  }

  private void add(String command, String place, JsonNode value) {
    if (value.isObject()) {
      value.forEachEntry((field, inner) -> add(command, place + "." + field, inner));
    } else if (value.isArray()) {
      lines.add(command + place + "[]");
      value.forEach(inner -> add(command, place + "[]", inner));
    } else {
      // What is null here may be known another time: only that the field is there can be said.
      lines.add(command + place);
      if (!value.isNull()) {
        lines.add(command + place + kind(value));
      }
    }
  }

  private static String kind(JsonNode value) {
    return value.isNumber() ? " is a number" : value.isBoolean() ? " is true or false" : " is text";
  }

  Set<String> lines() {
    return lines;
  }
}
