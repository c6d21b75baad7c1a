// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.vm.CloneOrigin;
import io.varve.api.vm.Vm;
import io.varve.api.vm.VmSnapshotNotes;
import io.varve.engine.text.Count;
import io.varve.image.words.TerminalText;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Describes templates and their clones.
final class CloneText {
  private CloneText() {}

  /// A cell for each VM; null for one that is neither.
  static List<@Nullable String> origins(List<Vm> vms) {
    Map<String, Long> counts =
        vms.stream()
            .flatMap(vm -> Stream.ofNullable(vm.origin()))
            .filter(CloneOrigin::linked)
            .flatMap(origin -> Stream.ofNullable(origin.template()))
            .collect(Collectors.groupingBy(name -> name, Collectors.counting()));
    List<@Nullable String> cells = new ArrayList<>();
    for (Vm vm : vms) {
      String cell =
          Stream.concat(
                  Stream.ofNullable(vm.origin()).map(CloneText::origin),
                  Stream.ofNullable(counts.get(vm.name()))
                      .map(count -> "template of " + Count.of(count, "clone")))
              .collect(Collectors.joining("; "));
      cells.add(cell.isEmpty() ? null : cell);
    }
    return cells;
  }

  static List<@Nullable String> expiries(Session session, List<Vm> vms) {
    List<@Nullable String> cells = new ArrayList<>();
    for (Vm vm : vms) {
      Instant expires = vm.origin() == null ? null : vm.origin().expires();
      cells.add(expires == null ? null : session.time(expires));
    }
    return cells;
  }

  private static String origin(CloneOrigin origin) {
    String template = Objects.requireNonNullElse(origin.template(), "a VM that is gone");
    if (origin.snapshot() != null) {
      return "%s@%s, %s"
          .formatted(template, origin.snapshot(), origin.newest() ? "newest" : "outdated");
    }
    return template + (origin.linked() ? ", a deleted snapshot" : ", independent");
  }

  /// The lines of `vm show` for a clone.
  static List<String> facts(Session session, Vm vm) {
    CloneOrigin origin = vm.origin();
    return origin == null
        ? List.of()
        : Stream.concat(
                Stream.of("  clone of " + origin(origin)),
                Stream.ofNullable(origin.expires()).map(time -> "  expires " + session.time(time)))
            .toList();
  }

  static List<String> notes(List<VmSnapshotNotes> all) {
    return all.stream()
        .map(notes ->
            "  @%s: %s"
                .formatted(
                    notes.name(),
                    Stream.concat(
                            Stream.ofNullable(notes.description()).map(TerminalText::escape),
                            notes.clones().isEmpty()
                                ? Stream.<String>empty()
                                : Stream.of("clones: " + String.join(", ", notes.clones())))
                        .collect(Collectors.joining("; "))))
        .toList();
  }
}
