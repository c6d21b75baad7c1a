// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.VmException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/// Switches disks to new overlays. QEMU opens them beforehand, while the guest runs.
final class LayerSwitch extends DiskOrder {
  private final List<NewLayer> layers;
  private final NewNodes opened;
  private final List<DiskSettings> settings = new ArrayList<>();
  private final List<String> overlays = new ArrayList<>();
  private final List<Map<String, ?>> bitmapCopies = new ArrayList<>();

  /// @throws VmException if the VM's disks are not those that the layers are for
  LayerSwitch(Monitor monitor, List<NewLayer> layers, BlockNodes nodes) throws VmException {
    super(monitor, nodes, layers.stream().map(NewLayer::disk).toList());
    this.layers = List.copyOf(layers);
    opened = new NewNodes(monitor);
    for (BlockNodes.Device device : devices()) {
      Preconditions.requireSwitchable(monitor, nodes, device);
      settings.add(DiskSettings.of(monitor, device));
    }
  }

  /// Settings that the new layers may have lost.
  List<String> warnings() {
    return settings.stream().flatMap(disk -> disk.warnings().stream()).toList();
  }

  @Override
  void prepare() throws VmException {
    List<Path> images = layers.stream().map(layer -> layer.disk().file()).toList();
    NodeBitmaps bitmaps = NodeBitmaps.beforeSnapshot(monitor(), images);
    for (int i = 0; i < layers.size(); i++) {
      overlays.add(opened.overlay(settings.get(i), layers.get(i)));
      bitmapCopies.addAll(bitmaps.copy(devices().get(i).top().name(), overlays.get(i)));
    }
  }

  /// Closes the new layers in QEMU again.
  @Override
  void undo(VmException why) {
    opened.close(why);
  }

  @Override
  List<Map<String, ?>> actions() {
    List<Map<String, ?>> actions = new ArrayList<>();
    for (int i = 0; i < layers.size(); i++) {
      Map<String, ?> which =
          Json.object("node", devices().get(i).top().name(), "overlay", overlays.get(i));
      actions.add(Json.object("type", "blockdev-snapshot", "data", which));
    }
    actions.addAll(bitmapCopies);
    return actions;
  }
}
