// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import io.varve.engine.DamagedException;
import io.varve.nbd.Export;
import io.varve.nbd.part.ForwardingExport;
import io.varve.ops.scrub.SnapshotDamage;
import java.io.IOException;
import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;

/// Fails the reads of a snapshot's blocks that are recorded as damaged. Thread-safe.
final class IntactExport extends ForwardingExport {
  private final SnapshotDamage damage;
  private volatile @Nullable DamagedException failure;

  IntactExport(Export snapshot, SnapshotDamage damage) {
    super(snapshot);
    this.damage = damage;
  }

  @Override
  public void read(long offset, ByteBuffer dst) throws IOException {
    DamagedException found = damage.in(offset, dst.remaining()).orElse(null);
    if (found != null) {
      failure = found;
      throw new IOException(found.reason(), found);
    }
    disk.read(offset, dst);
  }

  /// Throws the reason of a failed read, which the client may have ignored.
  void requireNoFailure() {
    DamagedException found = failure;
    if (found != null) {
      throw found;
    }
  }
}
