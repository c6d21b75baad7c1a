// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import io.varve.engine.DamagedException;
import io.varve.engine.integrity.ReadVerifier;
import io.varve.nbd.Export;
import io.varve.nbd.part.ForwardingExport;
import java.io.IOException;
import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;

/// Fails the reads of a snapshot's blocks that are damaged. Thread-safe.
final class IntactExport extends ForwardingExport {
  private final ReadVerifier verifier;
  private volatile @Nullable DamagedException failure;

  IntactExport(Export snapshot, ReadVerifier verifier) {
    super(snapshot);
    this.verifier = verifier;
  }

  @Override
  public void read(long offset, ByteBuffer dst) throws IOException {
    try {
      verifier.verify(offset, dst.remaining());
    } catch (DamagedException e) {
      failure = e;
      throw new IOException(e.reason(), e);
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
