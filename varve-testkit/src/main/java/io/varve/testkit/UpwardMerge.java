// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit;

import io.varve.image.chain.Chain;
import io.varve.image.op.internal.UnitMerge;
import io.varve.image.qcow2.Qcow2Layer;
import java.io.IOException;
import java.util.List;

/// Merges backing layers into the top layer of a chain, as the engine's jobs do.
public final class UpwardMerge {
  private UpwardMerge() {}

  /// Merges the nearest `count` backing layers, and flushes. The caller updates the backing file
  /// name.
  public static void run(Chain disk, int count) throws IOException {
    List<Qcow2Layer> layers = disk.layers(count + 1).stream().map(Qcow2Layer.class::cast).toList();
    long beneath = disk.depth() > count + 1 ? disk.layer(count + 1).size() : 0;
    UnitMerge.of(disk, layers, beneath).run(0, (_, _, _) -> {});
    layers.getFirst().flush();
  }
}
