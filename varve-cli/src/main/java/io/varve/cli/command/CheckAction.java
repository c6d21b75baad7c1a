// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.text.Table;
import io.varve.cli.text.Table.Column;
import io.varve.engine.DamagedException;
import io.varve.engine.DiskAddress;
import io.varve.engine.DiskMoment;
import io.varve.engine.ProblemCode;
import io.varve.engine.model.NodeRole;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.model.SnapshotTree;
import io.varve.engine.model.TreeNode;
import io.varve.image.ImageException;
import io.varve.image.LayerFormat;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Options;
import io.varve.image.qcow2.check.CheckReport;
import io.varve.image.qcow2.check.Finding;
import io.varve.image.qcow2.check.Qcow2Check;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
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
  void run(Session session) throws Exception {
    DiskAddress address = DiskAddress.parseDisk(disk);
    try (DiskMoment now = session.varve().vms().moment(address)) {
      SnapshotTree tree = session.varve().snapshots().tree(address, true);
      // A VM that runs writes into an empty layer from here on.
      check(session, tree, now.address().snapshot() != null);
    }
  }

  private static void check(Session session, SnapshotTree tree, boolean frozenOnly)
      throws IOException {
    Map<Path, CheckReport> reports = new LinkedHashMap<>();
    List<String> strangers = new ArrayList<>();
    if (tree.disk().format() == LayerFormat.QCOW2) {
      for (TreeNode node : tree.nodes()) {
        boolean left = node.role() == NodeRole.ACTIVE && (frozenOnly || !node.youAreHere());
        if (!left && !reports.containsKey(node.file())) {
          requireThere(node.file(), tree.disk().pool());
          reports.put(node.file(), check(session, node.file()));
          if (node.kind() != SnapshotKind.COMPUTE && isStranger(node)) {
            strangers.add("a layer was replaced by another image: " + node.file());
          } else if (node.written() != null) {
            String line = ChangedSnapshot.line(session, node.written(), tree.disk().pool());
            strangers.add(name(node) + ": " + line);
          }
        }
      }
    }
    CheckReport.Verdict worst =
        reports.values().stream()
            .map(CheckReport::verdict)
            .min(Enum::compareTo)
            .orElse(CheckReport.Verdict.CLEAN);
    if (!strangers.isEmpty()) {
      worst = CheckReport.Verdict.CORRUPT;
    }
    session.answer(
        Shapes.shape()
            .with("disk", tree.disk().address())
            .with("verdict", Shapes.word(worst))
            .with(
                "layers",
                reports.entrySet().stream().map(e -> shape(e.getKey(), e.getValue())).toList())
            .with("problems", strangers),
        Stream.concat(lines(session, tree, reports).stream(), strangers.stream()).toList());
    session.exitWith(worst.exitCode());
  }

  private static void requireThere(Path layer, String pool) {
    if (!Files.exists(layer)) {
      throw new DamagedException(
          ProblemCode.LAYER_MISSING,
          "the layer file " + layer + " is missing, and the disk cannot be read without it",
          "Restore the file. If it is lost, run: varve doctor %s.".formatted(pool));
    }
  }

  private static String name(TreeNode node) {
    return node.name().isEmpty() ? node.file().toString() : node.disk() + "@" + node.name();
  }

  /// Sound in itself, an image may still be none of this disk's.
  private static boolean isStranger(TreeNode node) throws IOException {
    try (Qcow2Layer layer =
        Qcow2Layer.open(
            FileStorage.open(node.file(), FileAccess.READ_ONLY, LockMode.NONE),
            Qcow2Options.readOnly())) {
      return layer.identity().map(own -> !own.layerId().equals(node.id())).orElse(true);
    } catch (ImageException _) {
      // The check tells why it cannot be opened.
      return false;
    }
  }

  private static CheckReport check(Session session, Path file) throws IOException {
    try (FileStorage storage =
        FileStorage.open(file, FileAccess.READ_ONLY, LockMode.SHARED_READER)) {
      return Qcow2Check.check(
          storage,
          (done, total) -> session.progress(Interrupt.CHECKING + file.getFileName(), done, total));
    }
  }

  private static Shapes.Shape shape(Path file, CheckReport report) {
    return Shapes.shape()
        .with("file", file.toString())
        .with("verdict", Shapes.word(report.verdict()))
        .with("corruptions", report.corruptions())
        .with("leaks", report.leaks())
        .with("checkErrors", report.checkErrors())
        .with("allocatedClusters", report.allocatedClusters())
        .with("totalClusters", report.totalClusters())
        .with("imageEndBytes", report.imageEndOffset())
        .with("findings", report.findings().stream().map(Finding::toString).toList());
  }

  /// The first few; the counts in the table go on, and JSON has more.
  private static List<String> findings(Path file, CheckReport report) {
    List<String> lines = new ArrayList<>();
    report.findings().stream()
        .limit(FINDINGS_SHOWN)
        .forEach(finding -> lines.add("  " + file.getFileName() + ": " + finding));
    long more = report.corruptions() + report.leaks() + report.checkErrors() - lines.size();
    if (more > 0) {
      lines.add("  " + file.getFileName() + ": and " + more + " more");
    }
    return lines;
  }

  private static List<String> lines(
      Session session, SnapshotTree tree, Map<Path, CheckReport> reports) {
    if (reports.isEmpty()) {
      return List.of(
          "%s: format %s has no index to check"
              .formatted(tree.disk().address(), tree.disk().format().id()));
    }
    Table table =
        new Table(
            Column.left("FILE"),
            Column.left("VERDICT"),
            Column.right("CORRUPT"),
            Column.right("LEAKS"),
            Column.right("CLUSTERS"));
    List<String> findings = new ArrayList<>();
    reports.forEach((file, report) -> {
      table.row(
          file.getFileName(),
          Shapes.word(report.verdict()),
          report.corruptions(),
          report.leaks(),
          report.allocatedClusters());
      findings.addAll(findings(file, report));
    });
    List<String> lines = new ArrayList<>();
    lines.addAll(session.script() ? table.forScripts() : session.table(table, ""));
    lines.addAll(findings);
    if (!session.script()
        && reports.values().stream().allMatch(CheckReport::sound)
        && reports.values().stream().anyMatch(report -> report.leaks() > 0)) {
      lines.add(
          "Leaked clusters waste space but do not affect data. Free them while no VM or client uses"
              + " these files:");
      lines.add("  varve doctor %s --deep --fix".formatted(tree.disk().pool()));
    }
    return lines;
  }
}
