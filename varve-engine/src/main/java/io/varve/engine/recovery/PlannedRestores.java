// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.recovery;

import java.util.Collection;
import java.util.HashSet;
import java.util.Set;
import java.util.UUID;

/// What the earlier steps of a dry run would have added to the host, so that the preview of the
/// next VM can allow for it. All VMs have one source and one pool. Not thread-safe.
public final class PlannedRestores {
  private final Set<String> networks = new HashSet<>();
  private final Set<UUID> origins = new HashSet<>();
  private long bytes;

  public void addNetwork(String name) {
    networks.add(name);
  }

  public boolean hasNetwork(String name) {
    return networks.contains(name);
  }

  public void addSnapshots(Collection<UUID> snapshotOrigins, long dataBytes) {
    origins.addAll(snapshotOrigins);
    bytes += dataBytes;
  }

  public boolean hasSnapshot(UUID origin) {
    return origins.contains(origin);
  }

  /// The space that the snapshots would take in the pool.
  public long bytes() {
    return bytes;
  }
}
