// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.doctor;

import io.varve.api.doctor.CheckDisk;
import io.varve.api.doctor.CheckVerdict;
import io.varve.api.doctor.DiskCheck;
import io.varve.api.doctor.LayerCheck;
import io.varve.engine.DamagedException;
import io.varve.engine.DiskAddress;
import io.varve.engine.DiskMoment;
import io.varve.engine.ProblemCode;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.NodeRole;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.model.SnapshotTree;
import io.varve.engine.model.TreeNode;
import io.varve.image.ImageException;
import io.varve.image.LayerFormat;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Options;
import io.varve.image.qcow2.check.CheckReport;
import io.varve.image.qcow2.check.Qcow2Check;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.ops.Addresses;
import io.varve.ops.Enums;
import io.varve.ops.OperationContext;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/// Checks every layer of a disk, as `qemu-img check` does, and that each is the expected file.
final class LayerChecks {
  private LayerChecks() {}

  static DiskCheck check(CheckDisk request, OperationContext context) throws IOException {
    DiskAddress address = Addresses.disk(request.pool(), request.disk());
    try (DiskMoment moment = context.varve().vms().moment(address)) {
      // A running VM now writes to a new layer, which is left out.
      boolean frozenOnly = moment.address().snapshot() != null;
      return check(context.varve().snapshots().tree(address, true), frozenOnly, context);
    }
  }

  private static DiskCheck check(SnapshotTree tree, boolean frozenOnly, OperationContext context)
      throws IOException {
    DiskView disk = tree.disk();
    Map<Path, LayerCheck> layers = new LinkedHashMap<>();
    List<String> problems = new ArrayList<>();
    for (TreeNode node : disk.format() == LayerFormat.QCOW2 ? tree.nodes() : List.<TreeNode>of()) {
      boolean skipped = node.role() == NodeRole.ACTIVE && (frozenOnly || !node.youAreHere());
      if (skipped || layers.containsKey(node.file())) {
        continue;
      }
      layers.put(node.file(), check(node.file(), disk.pool(), context));
      if (node.kind() != SnapshotKind.COMPUTE && isReplaced(node)) {
        problems.add("a layer was replaced by another image: " + node.file());
      } else if (node.written() != null) {
        problems.add(modified(node, node.written(), disk.pool()));
      }
    }
    CheckVerdict worst =
        layers.values().stream()
            .map(LayerCheck::verdict)
            .min(Enum::compareTo)
            .orElse(CheckVerdict.CLEAN);
    return new DiskCheck(
        disk.address(),
        problems.isEmpty() ? worst : CheckVerdict.CORRUPT,
        List.copyOf(layers.values()),
        problems,
        disk.format().id());
  }

  private static LayerCheck check(Path file, String pool, OperationContext context)
      throws IOException {
    if (!Files.exists(file)) {
      throw new DamagedException(
          ProblemCode.LAYER_MISSING,
          "the layer file " + file + " is missing, and the disk cannot be read without it",
          "Restore the file. If it is lost, run: varve doctor %s.".formatted(pool));
    }
    try (FileStorage storage =
        FileStorage.open(file, FileAccess.READ_ONLY, LockMode.SHARED_READER)) {
      CheckReport report =
          Qcow2Check.check(
              storage,
              (done, total) -> context.progress("checking " + file.getFileName(), done, total));
      return new LayerCheck(
          file.toString(),
          Enums.convert(report.verdict(), CheckVerdict.class),
          report.corruptions(),
          report.leaks(),
          report.checkErrors(),
          report.allocatedClusters(),
          report.totalClusters(),
          report.imageEndOffset(),
          report.findings().stream().map(Object::toString).toList());
    }
  }

  /// An image may be consistent and still be another layer than the pool has recorded.
  private static boolean isReplaced(TreeNode node) throws IOException {
    try (Qcow2Layer layer =
        Qcow2Layer.open(
            FileStorage.open(node.file(), FileAccess.READ_ONLY, LockMode.NONE),
            Qcow2Options.readOnly())) {
      return layer.identity().map(own -> !own.layerId().equals(node.id())).orElse(true);
    } catch (ImageException _) {
      // The check of the file reports why it cannot be opened.
      return false;
    }
  }

  private static String modified(TreeNode node, Instant last, String pool) {
    return "%s: modified by another program after it was taken, last on %tF %<tR; for the fix, run: varve doctor %s"
        .formatted(
            node.name().isEmpty() ? node.file() : node.disk() + "@" + node.name(),
            last.atZone(ZoneId.systemDefault()),
            pool);
  }
}
