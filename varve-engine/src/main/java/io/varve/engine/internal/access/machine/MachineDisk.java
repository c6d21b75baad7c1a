// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.machine;

import io.varve.engine.internal.store.tree.ResolvedDisk;
import java.util.UUID;

/// A disk of a [Machine] that is in a pool.
///
/// @param device the VM's name for it; empty if the VM could not be queried
public record MachineDisk(String device, ResolvedDisk found, Writer writer) {
  /// The program that has the disk open while its VM runs.
  public enum Writer {
    HYPERVISOR,
    SERVER
  }

  public UUID id() {
    return found.disk().id();
  }
}
