// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.system.AttentionItem;
import io.varve.api.system.SubjectKind;
import io.varve.engine.model.ScheduleSubject;
import io.varve.ops.Enums;
import io.varve.ops.Problems;
import io.varve.ops.pool.RecordsPool;
import java.util.ArrayList;
import java.util.List;

/// Formats the findings of the checks.
final class FindingText {
  private FindingText() {}

  static List<String> lines(AttentionItem item) {
    String kind =
        item.subjectKind() == SubjectKind.SERVICE ? "" : Enums.word(item.subjectKind()) + " ";
    List<String> lines = new ArrayList<>();
    lines.add(
        "%s %s%s: %s"
            .formatted(
                item.urgent() ? "!" : "note:",
                kind,
                RecordsPool.display(item.subject()),
                item.message()));
    List<String> vms = vms(item);
    boolean ofVm = item.subjectKind() == SubjectKind.VM;
    if ((item.urgent() || ofVm) && vms.size() > (kind.isEmpty() ? 0 : 1)) {
      lines.add("  VMs: " + String.join(", ", vms));
    }
    lines.add("  cure: " + Problems.cure(item.fix().description()));
    item.alternatives().forEach(fix -> lines.add("  or: " + Problems.cure(fix.description())));
    return lines;
  }

  /// The VMs that a finding affects.
  static List<String> vms(AttentionItem item) {
    return item.affects().stream()
        .flatMap(each -> ScheduleSubject.nameOf(ScheduleSubject.Kind.VM, each).stream())
        .toList();
  }

  /// The urgent findings, for a command whose exit code does not depend on them. Scripts get them
  /// on standard error.
  static void print(Session session, List<AttentionItem> items) {
    List<String> lines = new ArrayList<>();
    items.stream()
        .filter(AttentionItem::urgent)
        .forEach(item -> lines(item).forEach(line -> lines.add("  " + line)));
    if (!lines.isEmpty()) {
      lines.addFirst("'varve status' reports these causes; apply their fixes first:");
      if (session.script()) {
        lines.forEach(session::note);
      } else {
        session.also(lines);
      }
    }
  }
}
