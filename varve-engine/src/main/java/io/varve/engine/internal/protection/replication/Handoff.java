// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.replication;

import io.varve.engine.VarveException;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.replica.SnapshotChanges;
import io.varve.image.diff.internal.DiffReader;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/// Lets a receiver in this process read a snapshot itself, instead of through the connection. That
/// saves four copies of the data. The sender offers the changes, and then waits for the answer.
final class Handoff implements SnapshotChanges {
  private volatile @Nullable SnapshotChanges changes;
  private volatile long dataBytes;
  private volatile @Nullable VarveException failure;

  void offer(SnapshotChanges offered) {
    dataBytes = 0;
    failure = null;
    changes = offered;
  }

  long dataBytes() {
    return dataBytes;
  }

  /// Why the source failed, which the receiver would report as its own failure.
  @Nullable VarveException failure() {
    return failure;
  }

  @Override
  public Summary summary() {
    return Objects.requireNonNull(changes).summary();
  }

  @Override
  public void transfer(long from, DiffReader.Receiver sink) throws IOException {
    Counting counting = new Counting(sink);
    try {
      Objects.requireNonNull(changes).transfer(from, counting);
    } catch (IOException | RuntimeException e) {
      failure = counting.inSink ? null : Problems.of(e);
      throw e;
    } finally {
      dataBytes = counting.bytes;
    }
  }

  @Override
  public byte @Nullable [] checksums() {
    return Objects.requireNonNull(changes).checksums();
  }

  /// The sender closes the changes.
  @Override
  public void close() {}

  private static final class Counting implements DiffReader.Receiver {
    private final DiffReader.Receiver sink;
    private long bytes;
    private boolean inSink;

    private Counting(DiffReader.Receiver sink) {
      this.sink = sink;
    }

    @Override
    public void data(long start, ByteBuffer data) throws IOException {
      bytes += data.remaining();
      inSink = true;
      sink.data(start, data);
      inSink = false;
    }

    @Override
    public void zero(long start, long length) throws IOException {
      inSink = true;
      sink.zero(start, length);
      inSink = false;
    }
  }
}
