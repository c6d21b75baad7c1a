// SPDX-License-Identifier: Apache-2.0
package io.varve.api.export;

import java.util.List;

/// See `ServingWriter.Status`.
///
/// @param coming always empty

public record OpenDisks(List<Disk> disks, boolean opening, boolean beginning, List<String> coming) {
  /// @param device the disk's ID, followed by `@` and a name for a snapshot
  public record Disk(
      String device,
      String disk,
      String file,
      boolean writable,
      int clients,
      int layers,
      long busyNanos) {}
}
