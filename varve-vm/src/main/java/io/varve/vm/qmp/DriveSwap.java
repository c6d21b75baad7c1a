// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.engine.vm.NoAnswerException;
import io.varve.engine.vm.VmException;
import java.nio.file.Path;
import java.util.List;

/// Attaches a device of a paused VM to another node, and closes the image that it had.
///
/// Both nodes must be in the same I/O thread, or QEMU 10 aborts. No stable command moves a node or
/// reports its thread, but QEMU keeps connected nodes in one thread. So a temporary node, which
/// never sees a request, has both as its children during the swap.
record DriveSwap(Monitor monitor) {
  private static final String JOIN = "varve-join";

  /// @throws RefusalException if the device still has the old node
  void swap(String device, String old, String next) throws VmException {
    boolean threads = !monitor.ask("query-iothreads").parts("return").isEmpty();
    if (threads) {
      monitor.ask(
          "blockdev-add", "driver", "blkverify", "node-name", JOIN, "test", old, "raw", next);
    }
    try {
      monitor.ask("qom-set", "path", device, "property", "drive", "value", next);
    } catch (RefusalException e) {
      if (threads) {
        unjoin();
      }
      throw e;
    }
    if (threads) {
      unjoin();
    }
  }

  private void unjoin() throws VmException {
    try {
      monitor.ask("blockdev-del", "node-name", JOIN);
    } catch (RefusalException e) {
      throw new NoAnswerException("QEMU keeps a temporary node: " + e.getMessage(), e);
    }
  }

  /// Removes what an interrupted swap has left, and returns the block graph.
  BlockNodes recover() throws VmException {
    BlockNodes nodes = BlockNodes.of(monitor);
    if (nodes.find(JOIN).isEmpty()) {
      return nodes;
    }
    unjoin();
    return BlockNodes.of(monitor);
  }

  /// Deletes the nodes that have these images open, with their filters.
  ///
  /// @param nodes as they were before the swap
  void close(BlockNodes nodes, List<Path> images) throws VmException {
    Path folder = monitor.process().map(QemuProcess::folder).orElse(Path.of("/"));
    List<String> files =
        nodes.nodes().stream()
            .filter(node -> List.of("file", "host_device").contains(node.driver()))
            .filter(node ->
                images.stream()
                    .anyMatch(image -> BlockNodes.isSame(folder.resolve(node.file()), image)))
            .map(BlockNode::name)
            .toList();
    ChainLook.letGo(monitor, ChainNames.of(monitor).around(files));
  }
}
