// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.promise;

import io.varve.tests.cli.Cli;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Stream;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/// Runs command lines and records what scripts rely on: exit codes, error codes, JSON fields and
/// `-H` columns. The words of a line are separated by single blanks.
final class Recorder {
  /// Commands that have subcommands.
  private static final Set<String> GROUPS =
      Set.of(
          "pool",
          "disk",
          "snapshot",
          "clone",
          "vm",
          "job",
          "schedule",
          "cluster",
          "host",
          "hook",
          "token",
          "replica",
          "repo",
          "backup");

  /// Options that change the structure of the output.
  private static final Set<String> KINDS = Set.of("--deleted", "--dry-run", "--instant", "--probe");

  private static final String UUID = "[0-9a-f-]{36}";

  private final Cli varve;
  private final Map<String, String> abbreviations = new LinkedHashMap<>();
  private final JsonFacts json = new JsonFacts();
  private final Set<String> lines = new TreeSet<>();

  /// @param folder differs from run to run, and is recorded as `FOLDER`
  Recorder(Cli varve, Path folder) {
    this.varve = varve;
    abbreviate(folder.toString(), "FOLDER");
  }

  /// Records an argument that differs from run to run as `name`.
  void abbreviate(String argument, String name) {
    abbreviations.put(argument, name);
  }

  Stream<String> facts() {
    return Stream.concat(json.lines().stream(), lines.stream());
  }

  /// Runs a line with `--json`.
  void run(String line) {
    List<String> words = new ArrayList<>(List.of(line.split(" ")));
    words.add("--json");
    Cli.Result result = varve.run(words.toArray(String[]::new));
    String code = "";
    if (!result.out().isEmpty()) {
      json.add(kind(words), result.json());
    } else {
      JsonNode error = JsonMapper.shared().readTree(result.err());
      json.add("varve, refused,", error);
      code = ", code " + error.get("code").asString();
    }
    lines.add("varve %s: exit %d%s".formatted(shown(line), result.code(), code));
  }

  /// Runs a line with `-H -p` and records each cell with its position. Columns may be appended.
  void table(String line) {
    String typed = line + " -H -p";
    List<String> rows = varve.ok(typed.split(" ")).out().lines().toList();
    if (rows.isEmpty()) {
      throw new AssertionError("varve " + typed + " prints no rows");
    }
    for (int row = 0; row < rows.size(); row++) {
      String[] cells = rows.get(row).split("\t", -1);
      for (int column = 0; column < cells.length; column++) {
        String place = "varve %s: row %d, column %d".formatted(shown(typed), row + 1, column + 1);
        lines.add(place + describe(cells[column]));
      }
    }
  }

  /// Names, keywords and counts are the same in each run. Of other values only the type is
  /// recorded, and of prose nothing.
  private static String describe(String cell) {
    if (cell.matches("\\d{4}-\\d\\d-\\d\\dT\\S+")) {
      return " is a time";
    } else if (cell.matches(UUID + ".*|[0-9a-f]{8}")) {
      return " is an id";
    } else if (cell.matches("0|\\d{3,}")) {
      return " is a number";
    } else if (cell.matches("\\d+min")) {
      return " is a duration";
    } else if (cell.matches("(\\w+:)?/\\S*|libvirt:\\S+")) {
      return " is a location";
    } else if (cell.isEmpty() || cell.equals("-") || cell.contains(" ")) {
      return "";
    }
    return " is " + cell.replaceAll("\\d{4}[-\\dTZ]+", "TIME");
  }

  private String shown(String line) {
    String shown = line;
    for (var each : abbreviations.entrySet()) {
      shown = shown.replace(each.getKey(), each.getValue());
    }
    return shown.replaceAll(UUID, "JOB");
  }

  private static String kind(List<String> words) {
    int own = GROUPS.contains(words.getFirst()) ? 2 : 1;
    Stream<String> options = words.stream().filter(KINDS::contains);
    return "varve " + String.join(" ", Stream.concat(words.stream().limit(own), options).toList());
  }
}
