// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.replication;

import io.varve.engine.DiskAddress;
import io.varve.engine.internal.disk.diff.DiffSource;
import io.varve.engine.internal.disk.integrity.OutgoingChecksums;
import io.varve.engine.internal.disk.space.RangeSet;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.pool.ReadRate;
import io.varve.engine.replica.SnapshotChanges;
import io.varve.image.GuestOffset;
import io.varve.image.chain.Chain;
import io.varve.image.diff.internal.DiffReader;
import io.varve.image.op.Progress;
import io.varve.image.sparse.RecordedRanges;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.HexFormat;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// The difference between two snapshots of this home.
final class LocalChanges implements SnapshotChanges {
  private final DiffSource source;
  private final RecordedRanges ranges;
  private final Summary summary;
  private final Progress progress;
  private final Context context;
  private final ReadRate rate;
  private final OutgoingChecksums.Source snapshot;

  private byte @Nullable [] checksums;

  private LocalChanges(Context context, DiffSource source, boolean writable, Progress progress)
      throws IOException {
    DiffSource.State to = source.to();
    DiffSource.State base = source.from();
    this.context = context;
    this.snapshot =
        new OutgoingChecksums.Source(
            to.found().poolDir(),
            to.address(),
            source.sides().to(),
            to.opened().compute() == null && to.found().poolDir().virtual()
                ? to.layers()
                : List.of(),
            base == null ? List.of() : base.layers(),
            writable);
    snapshot.prepare(context);
    source.requireUndamaged(context);
    this.source = source;
    // A restore is not limited.
    this.rate = writable ? ReadRate.of(context, to.found().poolDir()) : ReadRate.none(context);
    this.progress = progress;
    this.ranges = RecordedRanges.of(source.sides());
    MessageDigest digest = sha256();
    ByteBuffer range = ByteBuffer.allocate(2 * Long.BYTES);
    long[] dataBytes = {0};
    ranges.forEach((start, length, zero) -> {
      digest.update(range.clear().putLong(start).putLong(zero ? -length : length).array());
      dataBytes[0] += zero ? 0 : length;
    });
    this.summary =
        new Summary(
            source.to().size(),
            base == null ? 0 : base.size(),
            dataBytes[0],
            HexFormat.of().formatHex(digest.digest()));
  }

  /// @param base null for the whole snapshot
  /// @param writable checksums and damage may be recorded in its pool
  static LocalChanges open(
      ReplicationDependencies dependencies,
      @Nullable DiskAddress base,
      DiskAddress snapshot,
      boolean writable,
      Progress progress)
      throws IOException {
    DiffSource source =
        DiffSource.open(
            dependencies.context(),
            dependencies.operations(),
            dependencies.sources(),
            base,
            snapshot);
    try {
      return new LocalChanges(dependencies.context(), source, writable, progress);
    } catch (IOException | RuntimeException e) {
      try (source) {
        throw e;
      }
    }
  }

  @Override
  public Summary summary() {
    return summary;
  }

  @Override
  public void transfer(long from, DiffReader.Receiver sink) throws IOException {
    Chain chain = source.sides().to();
    ByteBuffer buffer =
        ByteBuffer.allocateDirect((int) Math.min(RangeFrames.CHUNK, summary.dataBytes()));
    long[] done = {0};
    RangeSet.Builder changed = new RangeSet.Builder();
    ranges.forEach((start, length, _) -> changed.add(start, start + length));
    OutgoingChecksums outgoing = new OutgoingChecksums(context, snapshot, changed.build(), from);
    ranges.forEach((start, length, zero) -> {
      long end = start + length;
      long at = Math.clamp(from, start, end);
      if (zero) {
        if (at < end) {
          outgoing.upTo(end);
          sink.zero(at, end - at);
        }
        return;
      }
      done[0] += at - start;
      while (at < end) {
        // Aligned chunks fill whole clusters on the receiver.
        int step = (int) Math.min(RangeFrames.CHUNK - at % RangeFrames.CHUNK, end - at);
        rate.acquire(step);
        chain.read(GuestOffset.of(at), buffer.clear().limit(step));
        outgoing.data(at, buffer.flip());
        sink.data(at, buffer);
        at += step;
        done[0] += step;
        progress.advance(done[0], summary.dataBytes());
      }
    });
    checksums = outgoing.finish();
  }

  @Override
  public byte @Nullable [] checksums() {
    return checksums;
  }

  @Override
  public void close() {
    Problems.guard(() -> {
      source.close();
      return true;
    });
  }

  private static MessageDigest sha256() {
    try {
      return MessageDigest.getInstance("SHA-256");
    } catch (NoSuchAlgorithmException e) {
      throw new IllegalStateException("every JDK has SHA-256", e);
    }
  }
}
