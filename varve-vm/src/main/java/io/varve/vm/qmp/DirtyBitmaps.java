// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.engine.vm.VmBackup;
import io.varve.engine.vm.VmException;
import java.util.ArrayList;
import java.util.List;

/// The QMP commands for dirty bitmaps that exist only in QEMU's memory.
public record DirtyBitmaps(SharedMonitor monitor) {

  /// @param recording it has had every write since it was added
  public record Bitmap(String name, boolean recording, boolean persistent) {}

  /// A block node.
  public record Node(String name, long size, List<Bitmap> bitmaps) {}

  public List<Node> nodes() throws VmException {
    List<Node> nodes = new ArrayList<>();
    for (Answer node : monitor.run("query-named-block-nodes", "flat", true).parts("return")) {
      List<Bitmap> bitmaps = new ArrayList<>();
      for (Answer each :
          node.has("dirty-bitmaps") ? node.parts("dirty-bitmaps") : List.<Answer>of()) {
        if (each.has("name")) {
          bitmaps.add(
              new Bitmap(each.text("name"), each.flag("recording"), each.flag("persistent")));
        }
      }
      nodes.add(
          new Node(node.text("node-name"), node.part("image").number("virtual-size"), bitmaps));
    }
    return nodes;
  }

  /// @param recording false for the target of [#copy]
  public void add(String node, String name, boolean recording) throws VmException {
    monitor.run(
        "block-dirty-bitmap-add",
        "node",
        node,
        "name",
        name,
        "granularity",
        VmBackup.BLOCK,
        "disabled",
        !recording);
  }

  public void remove(String node, String name) throws VmException {
    monitor.run("block-dirty-bitmap-remove", "node", node, "name", name);
  }

  /// Copies a bitmap. QEMU exports no bitmap that is recording.
  public void copy(String node, String bitmap, String copy) throws VmException {
    add(node, copy, false);
    monitor.run(
        "block-dirty-bitmap-merge", "node", node, "target", copy, "bitmaps", List.of(bitmap));
  }

  /// Replaces a node's NBD export, which must have no client, with one that also offers a bitmap of
  /// its backing chain. The export and the bitmap have the same name.
  public void replaceExport(String node, String name) throws VmException {
    for (Answer export : monitor.run("query-block-exports").parts("return")) {
      if (export.text("node-name").equals(node)) {
        monitor.run("block-export-del", "id", export.text("id"));
      }
    }
    monitor.run(
        "block-export-add",
        "type",
        "nbd",
        "id",
        name,
        "node-name",
        node,
        "name",
        name,
        "bitmaps",
        List.of(name));
  }
}
