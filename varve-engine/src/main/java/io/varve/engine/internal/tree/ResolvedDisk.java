// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.tree;

import io.varve.engine.catalog.DiskRow;
/// A disk and its pool.
import io.varve.engine.internal.pool.PoolDirectory;

public record ResolvedDisk(PoolDirectory poolDir, DiskRow disk) {
  public String address() {
    return poolDir.row().name() + "/" + disk.name();
  }
}
