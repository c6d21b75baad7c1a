// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

import java.util.Set;
import java.util.UUID;

/// How a rescan treats disks whose files are of different ages. No choice deletes a file.
///
/// @param setAside move the layers that do not fit their backing files to the pool's `set-aside`
///   directory
/// @param accept backing layers to use as they are, although their readers may then have contents
///   that they never had
/// @param active the layers that their disks continue on. Other active layers of these disks become
///   snapshots
public record RescanSpec(boolean setAside, Set<UUID> accept, Set<UUID> active) {
  /// Refuses such disks.
  public static final RescanSpec REFUSE = new RescanSpec(false, Set.of(), Set.of());

  public RescanSpec {
    accept = Set.copyOf(accept);
    active = Set.copyOf(active);
  }
}
