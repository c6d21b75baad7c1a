// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.lifecycle;

import io.varve.engine.catalog.DiskRow;
import java.util.UUID;

/// Identifies a source disk to the receiver. It survives renames. A disk that is deleted and
/// recreated has the same pool and a new disk id.
public record SourceId(UUID pool, UUID disk) {
  public static SourceId of(DiskRow disk) {
    return new SourceId(disk.pool(), disk.id());
  }

  /// @throws IllegalArgumentException if the text is not `POOL_ID/DISK_ID`
  public static SourceId parse(String text) {
    int slash = text.indexOf('/');
    return new SourceId(
        UUID.fromString(text.substring(0, Math.max(0, slash))),
        UUID.fromString(text.substring(slash + 1)));
  }

  /// True for two disks of one pool, and for one disk whose pool was created again.
  public boolean isSameSender(SourceId other) {
    return pool.equals(other.pool) || disk.equals(other.disk);
  }

  @Override
  public String toString() {
    return pool + "/" + disk;
  }
}
