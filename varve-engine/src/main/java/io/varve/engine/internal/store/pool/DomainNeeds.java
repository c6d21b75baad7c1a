// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import java.io.IOException;
import java.util.Collections;
import java.util.Map;
import java.util.UUID;

/// Finds the layers without which a libvirt domain of this host could not start, and whose deletion
/// Varve could not make up for by editing its definition.
@FunctionalInterface
public interface DomainNeeds {
  DomainNeeds NONE = (_, _) -> Collections.emptyMap();

  /// The reason to keep a layer, and how to remove it.
  record Need(String problem, String cure) {}

  /// By layer ID.
  ///
  /// @param reread ignore what this command has cached
  Map<UUID, Need> read(Context context, boolean reread) throws IOException;
}
