// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.engine.vm.VmException;
import java.util.Optional;

/// What an operation that is cut short leaves to be done. It stands in the VM itself, as the name
/// of a node without data, so that it is there exactly as long as the VM.
enum Mark {
  /// A migration to a file is under way. The size of the node is the bandwidth that migrations had
  /// before.
  MEMORY("varve-memory"),

  /// The VM ran before Varve stopped it.
  RESUME("varve-resume"),

  /// Some disks may have other contents: the guest must not go on without a reset. The size of the
  /// node tells whether that is so: see [Exchange].
  RESET("varve-reset"),

  /// Some disks were taken away: the guest starts anew once it has them back. The node has a size
  /// if the VM ran before.
  LENT("varve-lent");

  private final String node;

  Mark(String node) {
    this.node = node;
  }

  void set(Monitor monitor, long size) throws VmException {
    monitor.ask("blockdev-add", "driver", "null-co", "node-name", node, "size", size);
  }

  void clear(Monitor monitor) throws VmException {
    monitor.ask("blockdev-del", "node-name", node);
  }

  Optional<BlockNode> in(BlockNodes nodes) {
    return nodes.find(node);
  }
}
