// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import io.varve.engine.VarveException;
import io.varve.engine.replica.ReplicaDisk;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.replica.SnapshotContent;
import io.varve.nbd.Export;
import java.io.IOException;
import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;

/// A disk in a backup, read-only. Thread-safe.
final class BackupExport implements Export {

  private final SnapshotContent content;
  private volatile @Nullable VarveException failure;

  /// @param reader of one backup; the caller closes it
  /// @param disk its name in the backup
  BackupExport(ReplicaReader reader, String disk) {
    ReplicaDisk stored = reader.list().disk(disk).orElseThrow();
    this.content = reader.open(disk, stored.snapshots().getFirst().id());
  }

  @Override
  public long size() {
    return content.size();
  }

  @Override
  public boolean readOnly() {
    return true;
  }

  @Override
  public void read(long offset, ByteBuffer dst) throws IOException {
    try {
      content.read(offset, dst);
    } catch (VarveException e) {
      failure = e;
      throw new IOException(e.reason(), e);
    }
  }

  /// Throws the failure of an earlier read, which a file system's tool may have ignored or hidden.
  void requireNoFailure() {
    VarveException failed = failure;
    if (failed != null) {
      throw failed;
    }
  }

  @Override
  public void write(long offset, ByteBuffer src) {
    throw new UnsupportedOperationException("read-only");
  }

  @Override
  public boolean zero(long offset, long length, boolean mayPunch, boolean onlyFast) {
    throw new UnsupportedOperationException("read-only");
  }

  @Override
  public void trim(long offset, long length) {
    throw new UnsupportedOperationException("read-only");
  }

  @Override
  public void flush() {}

  @Override
  public void close() {
    content.close();
  }
}
