// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.model.RescanReport;
import io.varve.engine.model.RescanSpec;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.UUID;

/// Runs the commands that a refused rescan prints.
final class RescanChoices {
  private RescanChoices() {}

  /// Runs a rescan, and returns the commands that it offers; none if it succeeds.
  static List<String> of(Runnable rescan) {
    try {
      rescan.run();
      return List.of();
    } catch (DamagedException e) {
      if (e.code() != ProblemCode.MIXED_FILES) {
        throw e;
      }
      List<String> commands =
          e.cure().lines().map(String::strip).filter(line -> line.startsWith("varve ")).toList();
      assertThat(commands).as(e.cure()).isNotEmpty();
      return commands;
    }
  }

  static RescanReport run(Varve varve, String command) {
    List<String> words = List.of(command.split(" "));
    return varve
        .pools()
        .rescan(
            words.get(3),
            new RescanSpec(
                words.contains("--set-aside"), ids(words, "--accept"), ids(words, "--active")));
  }

  /// Runs a rescan and, if it is refused, the first choice.
  static void rescan(Varve varve, Runnable rescan) {
    of(rescan).stream().findFirst().ifPresent(command -> run(varve, command));
  }

  private static Set<UUID> ids(List<String> words, String option) {
    Set<UUID> ids = new HashSet<>();
    for (int i = 0; i < words.size(); i++) {
      if (words.get(i).equals(option)) {
        ids.add(UUID.fromString(words.get(i + 1)));
      }
    }
    return ids;
  }
}
