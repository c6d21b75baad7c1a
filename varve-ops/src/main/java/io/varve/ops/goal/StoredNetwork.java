// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.goal;

import io.varve.engine.vm.VmLink;

/// The stored form of a [VmLink.Network].
public record StoredNetwork(String name, String definition, boolean active, boolean autostart) {
  public static StoredNetwork of(VmLink.Network it) {
    return new StoredNetwork(it.name(), it.definition(), it.active(), it.autostart());
  }

  VmLink.Network toLink() {
    return new VmLink.Network(name, definition, active, autostart);
  }
}
