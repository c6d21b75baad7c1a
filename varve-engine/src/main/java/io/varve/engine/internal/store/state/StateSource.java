// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.state;

import io.varve.engine.model.Consistency;
import java.util.List;
import java.util.UUID;

/// Saves the state of a VM while a journaled operation takes the snapshots of its disks. The
/// operation completes or discards the state together with them, also during recovery.
public interface StateSource {
  /// Creates the unfinished state, before any disk changes.
  ///
  /// @param snapshots their ids, in the order of the disks
  void begin(UUID id, List<UUID> snapshots, long takenMillis);

  /// Saves the files of a running VM. For a VM that is off, [#begin] has done so.
  void seal(Consistency reached);
}
