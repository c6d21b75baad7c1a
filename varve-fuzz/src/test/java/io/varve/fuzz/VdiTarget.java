// SPDX-License-Identifier: Apache-2.0
package io.varve.fuzz;

import io.varve.image.LayerFormat;
import io.varve.image.storage.Storage;
import java.io.IOException;
import java.util.List;

/// A dynamic or static VDI.
final class VdiTarget extends ForeignTarget {
  VdiTarget(Sandbox sandbox) throws IOException {
    super(sandbox);
  }

  @Override
  LayerFormat prepare(Storage image) {
    return LayerFormat.VDI;
  }

  @Override
  public List<Seed> seeds() throws IOException {
    return List.of(
        seed("dynamic", qemu.written("vdi", "")), seed("static", qemu.written("vdi", "static=on")));
  }
}
