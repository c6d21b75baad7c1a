// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import java.util.Locale;

/// What a network interface of a VM is connected to.
public record VmNetwork(Kind kind, String name) {
  public enum Kind {
    /// A virtual network of the hypervisor.
    NETWORK,
    /// A bridge of the host.
    BRIDGE,
    /// A network device of the host, through macvtap.
    DEVICE
  }

  /// Why a VM cannot start with a network.
  ///
  /// @param problem a clause that names the network
  /// @param cure a sentence
  /// @param inactive it exists, and only has to be started
  public record Fault(VmNetwork network, String problem, String cure, boolean inactive) {}

  /// Such as `bridge 'br0'`.
  public String label() {
    return "%s '%s'".formatted(kind.name().toLowerCase(Locale.ROOT), name);
  }
}
