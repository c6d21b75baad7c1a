// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.shared;

import java.time.Duration;

/// How the cluster handles a pool's disks when their host's server fails.
///
/// @param delay how long the host's lease must have been expired
public record TakeoverPolicy(Mode mode, Duration delay) {
  /// The delay lets systemd restart a server that has crashed. A wrong takeover kills every guest
  /// of the host.
  public static final TakeoverPolicy DEFAULT =
      new TakeoverPolicy(Mode.MANUAL, Duration.ofSeconds(30));

  /// The names are stored in pools.
  public enum Mode {
    MANUAL,
    /// Another host takes the disks over.
    AUTO,
    /// It also starts the VMs that were running.
    RESTART
  }
}
