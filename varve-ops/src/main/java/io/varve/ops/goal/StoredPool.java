// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.goal;

import io.varve.engine.vm.VmLink;

/// The stored form of a [VmLink.UsedPool].
public record StoredPool(
    String name, String type, String path, String mountPoint, boolean active, boolean autostart) {
  public static StoredPool of(VmLink.UsedPool it) {
    return new StoredPool(
        it.name(), it.type(), it.path(), it.mountPoint(), it.active(), it.autostart());
  }

  VmLink.UsedPool toLink() {
    return new VmLink.UsedPool(name, type, path, mountPoint, active, autostart);
  }
}
