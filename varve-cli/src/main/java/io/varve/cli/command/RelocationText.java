// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.relocate.RelocatedDisk;
import io.varve.api.relocate.RelocationReport;
import io.varve.api.vm.ExcludedDisk;
import java.util.ArrayList;
import java.util.List;

/// The output of the commands that adopt, release and move.
final class RelocationText {
  private RelocationText() {}

  /// @param subject such as `vm shop`
  /// @param outcome such as `adopted`
  static void answer(Session session, RelocationReport report, String subject, String outcome) {
    List<String> lines = new ArrayList<>();
    lines.add("%s: %s%s".formatted(subject, report.done() ? "" : "would be ", outcome));
    lines.addAll(details(session, report));
    session.answer(report, lines);
  }

  /// The indented lines below the heading.
  static List<String> details(Session session, RelocationReport report) {
    List<String> lines = new ArrayList<>();
    for (RelocatedDisk disk : report.disks()) {
      String device = disk.device() == null ? "" : disk.device() + "  ";
      lines.add("  %s%s -> %s".formatted(device, disk.from(), disk.to()));
      lines.add("    " + copied(session, disk));
      if (!disk.snapshots().isEmpty()) {
        lines.add("    snapshots: " + snapshots(disk.snapshots()));
      }
    }
    for (ExcludedDisk disk : report.excluded()) {
      lines.add(
          "  %s: %s (%s)"
              .formatted(
                  report.done() ? "left out" : "would leave out", disk.device(), disk.source()));
    }
    report.notes().forEach(note -> lines.add("  note: " + note));
    return lines;
  }

  private static String copied(Session session, RelocatedDisk disk) {
    if (disk.blockCopy()) {
      return "copy: about %s, with libvirt's block copy".formatted(session.size(disk.copyBytes()));
    }
    return disk.copyBytes() == 0 ? "copy: none" : "copy: about " + session.size(disk.copyBytes());
  }

  private static String snapshots(List<String> names) {
    int shown = 5;
    return names.size() <= shown
        ? String.join(", ", names)
        : "%s and %d more"
            .formatted(String.join(", ", names.subList(0, shown)), names.size() - shown);
  }
}
