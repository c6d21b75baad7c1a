// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.steps;

import io.varve.image.qcow2.alloc.ClusterAllocator;
import io.varve.image.qcow2.alloc.ClusterRun;
import io.varve.image.qcow2.alloc.CountParts;
import io.varve.image.qcow2.alloc.Refcounts;
import io.varve.image.storage.Storage;
import io.varve.image.storage.StorageEvent;
import java.io.IOException;
import org.jspecify.annotations.Nullable;

/// Allocates as QEMU does, by scanning the refcount blocks in sequence.
final class StepAllocator extends ClusterAllocator {
  private final Storage storage;
  private final Refcounts refcounts;

  StepAllocator(CountParts parts) throws IOException {
    super(parts);
    this.storage = parts.storage();
    this.refcounts = parts.refcounts();
  }

  @Override
  public ClusterRun allocate(long count, @Nullable String what) throws IOException {
    storage.announce(StorageEvent.CLUSTER_ALLOC);
    return super.allocate(count, what);
  }

  @Override
  protected long firstNotCovered(long first, long count) {
    storage.announce(StorageEvent.REFBLOCK_ALLOC);
    long missing = super.firstNotCovered(first, count);
    if (missing < 0) {
      storage.announce(StorageEvent.REFBLOCK_LOAD);
    }
    return missing;
  }

  /// Sets the refcounts of the covered clusters before adding the missing block.
  @Override
  protected void coverOne(long first, long missing) throws IOException {
    if (missing == first) {
      blocks().cover(missing);
      return;
    }
    storage.announce(StorageEvent.REFBLOCK_LOAD);
    refcounts.set(first, missing - first, 1);
    try {
      storage.announce(StorageEvent.REFBLOCK_ALLOC);
      blocks().cover(missing);
    } finally {
      unallocate(first, missing - first);
    }
  }

  /// QEMU does not preallocate space for refcounts.
  @Override
  protected void reserveCounts(long first, long count) {}
}
