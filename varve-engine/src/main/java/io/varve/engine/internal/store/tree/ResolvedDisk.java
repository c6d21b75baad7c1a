// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.tree;

import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.store.pool.PoolDirectory;

/// A disk and its pool.
public record ResolvedDisk(PoolDirectory poolDir, DiskRow disk) {
  public String address() {
    return poolDir.row().name() + "/" + disk.name();
  }
}
