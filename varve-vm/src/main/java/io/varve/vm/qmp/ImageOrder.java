// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import java.time.Duration;
import java.util.List;
import java.util.Map;

/// Disks of a VM that get a snapshot inside their images. QEMU copies their indexes meanwhile: the
/// guest's reads and writes wait for a time that grows with what the disks hold.
final class ImageOrder extends DiskOrder {
  /// QEMU tells nothing before the end. A connection that breaks off ends the wait.
  static final Duration LONGEST = Duration.ofHours(1);

  private final String name;

  ImageOrder(Monitor monitor, List<VmDisk> disks, String name) throws VmException {
    super(monitor, BlockNodes.of(monitor), disks);
    this.name = name;
  }

  @Override
  List<Map<String, ?>> actions() {
    return devices().stream()
        .map(BlockNodes.Device::root)
        .<Map<String, ?>>map(node ->
            Json.object(
                "type",
                "blockdev-snapshot-internal-sync",
                "data",
                Json.object("device", node, "name", name)))
        .toList();
  }

  @Override
  Duration longest() {
    return LONGEST;
  }

  /// The names of the disks' nodes.
  List<String> nodes() {
    return devices().stream().map(device -> device.top().name()).toList();
  }
}
