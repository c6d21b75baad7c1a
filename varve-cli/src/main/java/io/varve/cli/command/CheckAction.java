// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.doctor.CheckDisk;
import io.varve.api.doctor.CheckVerdict;
import io.varve.api.doctor.DiskCheck;
import io.varve.api.doctor.DoctorOperations;
import io.varve.api.doctor.LayerCheck;
import io.varve.cli.text.Table;
import io.varve.cli.text.Table.Column;
import io.varve.engine.DiskAddress;
import io.varve.ops.Addresses;
import io.varve.ops.Enums;
import java.util.ArrayList;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

/// Checks every layer of a disk.
@Command(
    name = "check",
    description = {
      "Checks the index and refcounts of every layer of a disk, as 'qemu-img check' does. The",
      "check does not repair anything. Clones are separate disks and need their own check.",
      "",
      "If a VM is running, everything it has written so far is checked, and it continues in a",
      "new layer. A snapshot that another program has modified counts as corrupt.",
      "",
      "The exit codes are those of qemu-img: 0 clean, 1 a file could not be checked, 2",
      "corrupt, 3 leaked clusters only (wasted space, no data loss).",
    },
    footerHeading = "%nExample:%n",
    footer = "  varve check shop")
final class CheckAction extends Action {
  private static final int FINDINGS_SHOWN = 8;

  @Parameters(paramLabel = "DISK")
  String disk = "";

  @Override
  void run(Session session) {
    DiskAddress address = DiskAddress.parseDisk(disk);
    DiskCheck check =
        session.call(DoctorOperations.CHECK, new CheckDisk(address.pool(), address.disk()));
    List<String> lines = new ArrayList<>(lines(session, check));
    lines.addAll(check.problems());
    session.answer(check, lines);
  }

  private static List<String> lines(Session session, DiskCheck check) {
    if (check.layers().isEmpty()) {
      return List.of("%s: format %s has no index to check".formatted(check.disk(), check.format()));
    }
    Table table =
        new Table(
            Column.left("FILE"),
            Column.left("VERDICT"),
            Column.right("CORRUPT"),
            Column.right("LEAKS"),
            Column.right("CLUSTERS"));
    for (LayerCheck layer : check.layers()) {
      table.row(
          name(layer),
          Enums.word(layer.verdict()),
          layer.corruptions(),
          layer.leaks(),
          layer.allocatedClusters());
    }
    List<String> lines =
        new ArrayList<>(session.script() ? table.forScripts() : session.table(table, ""));
    check.layers().forEach(layer -> lines.addAll(findings(layer)));
    if (!session.script()
        && check.layers().stream()
            .allMatch(layer -> layer.verdict().compareTo(CheckVerdict.LEAKS) >= 0)
        && check.layers().stream().anyMatch(layer -> layer.leaks() > 0)) {
      lines.add(
          "Leaked clusters waste space but do not affect data. Free them while no VM or client uses"
              + " these files:");
      lines.add("  varve doctor %s --deep --fix".formatted(Addresses.pool(check.disk())));
    }
    return lines;
  }

  /// The first few findings; the table counts all, and JSON lists more.
  private static List<String> findings(LayerCheck layer) {
    List<String> lines = new ArrayList<>();
    layer.findings().stream()
        .limit(FINDINGS_SHOWN)
        .forEach(finding -> lines.add("  " + name(layer) + ": " + finding));
    long more = layer.corruptions() + layer.leaks() + layer.checkErrors() - lines.size();
    if (more > 0) {
      lines.add("  " + name(layer) + ": and " + more + " more");
    }
    return lines;
  }

  private static String name(LayerCheck layer) {
    return layer.file().substring(layer.file().lastIndexOf('/') + 1);
  }
}
