// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.engine.vm.VmException;
import java.util.Map;
import java.util.UUID;

/// A node of QEMU's block graph, as `query-named-block-nodes` reports it.
///
/// @param name starts with `#` if QEMU generated it
/// @param driver a format, a protocol or a filter
/// @param file the name of what it has open; QEMU truncates it for a long chain
/// @param base the same for its backing node, or empty
/// @param size the virtual size
/// @param reported the few options that QEMU reports; empty if it was not asked ([ShortLook])
record BlockNode(
    String name, String driver, String file, String base, long size, Map<String, String> reported) {
  static final String OURS = "varve-";

  /// Ends the name of a layer's file node if [DiskSettings] were stored for the disk.
  static final String FILE = "-file";

  static BlockNode of(Answer node) throws VmException {
    Answer cache = node.part("cache");
    return new BlockNode(
        node.text("node-name"),
        node.text("drv"),
        node.text("file"),
        node.textOrNone("backing_file"),
        node.part("image").number("virtual-size"),
        Map.of(
            "cache.direct",
            String.valueOf(cache.flag("direct")),
            "cache.no-flush",
            String.valueOf(cache.flag("no-flush")),
            "detect-zeroes",
            node.text("detect_zeroes")));
  }

  static String nameOf(UUID layer) {
    return OURS + layer.toString().substring(0, 8);
  }

  boolean isOurs() {
    return name.startsWith(OURS);
  }

  /// True if QEMU generated the name. It removes such a node with its last user.
  boolean isNameless() {
    return name.startsWith("#");
  }
}
